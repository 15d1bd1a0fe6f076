// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// grant gives a user operations on some resources, and waits until the broker lists them.
func (w *topicPair) grant(user string, resources *kadm.ACLBuilder, operations ...kadm.ACLOperation) {
	w.t.Helper()
	resources.Allow("User:" + user).AllowHosts("*").Operations(operations...)
	for _, result := range nodes.Must(w.admin.CreateACLs(w.t.Context(), resources)) {
		nodes.NoError(w.t, result.Err)
	}
	nodes.Poll(w.t, "the ACLs are in effect", func() bool {
		results := nodes.Must(w.admin.DescribeACLs(w.t.Context(), resources))
		return len(results[len(results)-1].Described) > 0
	})
}

// allow grants the user `limited` operations on resources with exactly the given names.
func (w *topicPair) allow(resources *kadm.ACLBuilder, operations ...kadm.ACLOperation) {
	w.t.Helper()
	w.grant("limited", resources.ResourcePatternType(kadm.ACLPatternLiteral), operations...)
}

var commonACLs sync.Once

// restrictedLogin returns the configuration for which $BROKER stands. Its user has only the ACLs that the
// manual names: READ on the inputs and groups of all tests, and WRITE on their outputs.
func (w *topicPair) restrictedLogin() string {
	if w.broker.RestrictedAddr == "" { // a cluster of brokers has no ACLs
		return "'bootstrap.servers' = '" + w.broker.Addr + "'"
	}
	commonACLs.Do(func() {
		prefixes := func() *kadm.ACLBuilder { return kadm.NewACLs().ResourcePatternType(kadm.ACLPatternPrefixed) }
		w.grant("restricted", prefixes().Topics("in").Groups("group"), kadm.OpRead)
		w.grant("restricted", prefixes().Topics("out"), kadm.OpWrite)
	})
	return fmt.Sprintf("'bootstrap.servers' = '%s', 'security.protocol' = 'SASL_PLAINTEXT', 'sasl.mechanism' = 'PLAIN', "+
		"'sasl.username' = 'restricted', 'sasl.password' = '%s'", w.broker.RestrictedAddr, w.broker.Password)
}

// allowOnTopic grants the user of $BROKER an operation that only some tests need.
func (w *topicPair) allowOnTopic(topic string, operation kadm.ACLOperation) {
	w.t.Helper()
	w.grant("restricted", kadm.NewACLs().Topics(topic).ResourcePatternType(kadm.ACLPatternLiteral), operation)
}

// The user has exactly the ACLs that the manual names.
func TestLeastACLs(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	once := w.out + "-once"
	w.create(once, 1)
	w.allow(kadm.NewACLs().Topics(w.in).Groups(w.group), kadm.OpRead)
	w.allow(kadm.NewACLs().Topics(w.out), kadm.OpWrite)
	w.allow(kadm.NewACLs().Topics(once), kadm.OpRead, kadm.OpWrite)
	w.CreateDomain("d")
	w.do(fmt.Sprintf(`CREATE CLIENT k TYPE KAFKA CONFIG {'bootstrap.servers' = '%s', 'security.protocol' = 'SASL_SSL',
  'ssl.ca.location' = '%s', 'sasl.mechanism' = 'PLAIN', 'sasl.username' = 'limited', 'sasl.password' = '%s'};
CREATE TABLE feed (n BIGINT) FROM KAFKA k TOPIC $IN OFFSET BY $GROUP DECODE JSON;
CREATE TABLE t (n BIGINT PRIMARY KEY) FROM KAFKA k TOPIC $IN OFFSET BY DOMAIN DECODE JSON;
CREATE EMITTER drain FROM feed TO KAFKA k TOPIC $OUT ENCODE JSON;
CREATE EMITTER committer FROM feed TO KAFKA k TOPIC '%s' MODE EXACTLY ONCE ENCODE JSON;
START`, w.broker.TLSAddr, w.broker.CA, w.broker.Password, once))

	// The error names the transactional id, which has the cluster's random id.
	id := transactionalID.FindString(w.AwaitDescribed("EMITTER committer", "/d/committer"))
	w.allow(kadm.NewACLs().TransactionalIDs(id), kadm.OpWrite)
	w.allow(kadm.NewACLs().Groups(id), kadm.OpRead)
	w.produce("a|{\"n\":1}\n", "-K|")
	w.expect(rows(1, 1))
	w.awaitCommitted()
	nodes.Equal(t, strings.Join(w.consume(once, 0, "%s"), ""), `{"n":1}`)

	// Without DescribeConfigs the table runs, and shows what it could not check.
	w.awaitRows("SELECT n FROM t", `{"n":1}`)
	w.AwaitDescribed("INGESTOR t", "allow DescribeConfigs on the topic")
	w.allow(kadm.NewACLs().Topics(w.in), kadm.OpDescribeConfigs)
	w.do("STOP;\nSTART")
	w.produce("b|{\"n\":2}\n", "-K|")
	w.awaitRows("SELECT n FROM t ORDER BY n", `{"n":1},{"n":2}`)
	if text := w.Do("DESCRIBE INGESTOR t").Text; strings.Contains(text, "DescribeConfigs") {
		t.Error(text)
	}
}

var transactionalID = regexp.MustCompile(`[\w-]+/d/committer`)
