package kafkaserver

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func TestStoreStatusNamesOnlyTopicsThatMayBeDescribed(t *testing.T) {
	s, req := serverWithMirror(t), &chronikapi.DescribeStoreRequest{}
	s.allow(t, "User:ben", metadata.OpDescribe, metadata.ACLCluster, metadata.ClusterResource)
	s.allow(t, "User:ben", metadata.OpDescribe, metadata.ACLTopic, "orders")
	if s.mirrorVerdict("User:nobody", req).err == nil {
		t.Error("a user without rights may ask")
	}
	failures := func() []chronikapi.StoreFailure {
		return []chronikapi.StoreFailure{{Topic: "secret", Error: "secret"}, {Topic: "orders"}}
	}
	resp := &chronikapi.DescribeStoreResponse{Store: chronikapi.StoreStatus{
		Topics:  []chronikapi.StoreTopic{{Topic: "secret"}, {Topic: "orders"}},
		Blocked: []chronikapi.StoreBlocked{{Topic: "secret"}, {Topic: "orders"}},
		Lost:    []chronikapi.StoreLoss{{Topic: "secret", Object: "secret"}, {Topic: "orders"}},
		Failing: failures(), Backups: chronikapi.StoreBackups{Gaps: failures(), Error: "secret", Damage: "secret"},
		Sweep: chronikapi.StoreSweep{Reason: "secret", Error: "secret"}, Restore: chronikapi.StoreRestore{Error: "secret", Failures: failures()}}}
	s.mirrorVerdict("User:ben", req).amend(resp)
	if text := fmt.Sprint(resp); strings.Contains(text, "secret") || strings.Count(text, "orders") != 6 || resp.Store.HiddenTopics != 1 || len(resp.Store.Lost) != 2 {
		t.Error(text)
	}
}
