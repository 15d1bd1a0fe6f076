// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/nervix-go/nervix/connectors/kafka/oauthtoken"
	"github.com/nervix-go/nervix/connectors/kafka/schemaregistry"
)

// oauthMechanism returns OAUTHBEARER with the client credentials grant.
func oauthMechanism(config map[string]string) (sasl.Mechanism, error) {
	extensions := make(map[string]string)
	for pair := range strings.SplitSeq(config["sasl.oauthbearer.extensions"], ",") {
		name, value, ok := strings.Cut(strings.TrimSpace(pair), "=")
		if ok {
			extensions[name] = value
		} else if name != "" {
			return nil, errors.New("sasl.oauthbearer.extensions must have the form name=value,name=value")
		}
	}
	secure, err := schemaregistry.TLSConfig(config)
	if err != nil {
		return nil, err
	}
	tokens, err := oauthtoken.NewSource(config, oauthtoken.BrokerKeys, secure)
	if err != nil {
		return nil, err
	}
	return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		token, err := tokens(ctx)
		return oauth.Auth{Token: token, Extensions: extensions}, err
	}), nil
}
