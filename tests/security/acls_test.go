package security

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// ACLs that were created on any node hold on all nodes, for producers, consumers, groups and administration, and after restarts.
func TestACLs(t *testing.T) {
	dir := authority(t, 3)
	if _, err := certs.CreateClient(dir, "admin", 10, time.Now()); err != nil {
		t.Fatal(err)
	}
	c := testcluster.StartCluster(t, 3, testcluster.Options{NodeConfig: func(i int) string {
		return tlsKeys(dir, fmt.Sprintf("node%d", i+1)) + "[kafka]\n\"ssl.client.auth\" = \"required\"\n\"authorizer.class.name\" = \"StandardAuthorizer\"\n" +
			"\"super.users\" = \"User:CN=admin\"\n"
	}})
	as := func(name string, opts ...kgo.Opt) *kgo.Client {
		return client(t, c.Addresses(), append(opts, kgo.DialTLSConfig(clientTLS(t, dir, name)))...)
	}
	admin, anna := kadm.NewClient(as("admin")), as("anna")
	if err := produce(t.Context(), anna); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Fatalf("produce without permission: %v", err)
	}
	allow := func(b *kadm.ACLBuilder) {
		t.Helper()
		created, err := admin.CreateACLs(t.Context(), b.Allow("User:CN=anna").AllowHosts("*"))
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range created {
			if r.Err != nil {
				t.Fatal(r.Err)
			}
		}
		awaitApplied(t, c.Nodes[0].Dir, c.Nodes[1].Dir, c.Nodes[2].Dir)
	}
	allow(kadm.NewACLs().Topics("t").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpWrite, kadm.OpCreate))
	for range 20 { // the client uses all nodes
		if err := produce(t.Context(), anna); err != nil {
			t.Fatal(err)
		}
	}
	reader := as("anna", kgo.ConsumeTopics("t"), kgo.ConsumerGroup("billing"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err := reader.PollFetches(t.Context()).Err(); !errors.Is(err, kerr.GroupAuthorizationFailed) {
		t.Errorf("join a group without permission: %v", err)
	}
	reader.Close()
	allow(kadm.NewACLs().Topics("t").Groups("billing").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead))
	for _, node := range c.Nodes {
		node.Kill()
		node.Restart()
	}
	reader = as("anna", kgo.ConsumeTopics("t"), kgo.ConsumerGroup("billing"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if got := reader.PollFetches(t.Context()); got.Err() != nil || got.Empty() {
		t.Errorf("read %d records: %v", got.NumRecords(), got.Err())
	}
	if err := reader.CommitUncommittedOffsets(t.Context()); err != nil {
		t.Error(err)
	}
	if _, err := kadm.NewClient(anna).DeleteTopic(t.Context(), "t"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("delete without permission: %v", err)
	}
}
