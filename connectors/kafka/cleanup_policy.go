// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// cleanupPolicy returns the topic's cleanup.policy, which tells a table with a key whether a record key
// identifies a row. It returns "" for other ingestors. If the broker withholds the policy, it also returns "",
// and DESCRIBE shows that for as long as the source is open.
func (s *source) cleanupPolicy(ctx context.Context) (string, error) {
	if !s.upserts {
		return "", nil
	}
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: s.topic.name, ConfigNames: []string{"cleanup.policy"},
	}}
	response, err := request.RequestWith(ctx, s.admin.Client)
	if err == nil && len(response.Resources) == 1 {
		resource := response.Resources[0]
		for _, config := range resource.Configs {
			if config.Name == "cleanup.policy" && config.Value != nil {
				return *config.Value, nil
			}
		}
		err = kerr.ErrorForCode(resource.ErrorCode)
	}
	if err != nil && (ctx.Err() != nil || kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err)) {
		return "", fmt.Errorf("reading the cleanup.policy of topic %q: %w", s.topic.name, err)
	}
	cause := "the broker has returned none"
	if err != nil {
		cause = err.Error()
	}
	s.update(func() {
		s.addWarning("cleanup.policy of topic "+s.topic.name, "if the topic is compacted, a record with a new primary "+
			"key leaves the earlier row of its record key; allow DescribeConfigs on the topic, and restart the domain ("+
			cause+")")
	})
	return "", nil
}
