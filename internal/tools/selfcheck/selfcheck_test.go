package selfcheck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/survey"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/uuid"
)

// fake is a healthy cluster of three nodes whose controller is node 1.
type fake struct {
	image   *metadata.Image
	infos   map[int32]*chronikapi.NodeInfoResponse
	answers map[int32]*survey.Answer // nil for a node that is silent
}

func newFake(t testing.TB, partitions int, more ...metadata.Event) *fake {
	ids := []int32{1, 2, 3}
	founded := &metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.LatestVersion}
	events := []metadata.Event{founded}
	var members []survey.Member
	for _, id := range ids {
		disk := uuid.UUID{byte(id)}
		founded.Founders, members = append(founded.Founders, metadata.Voter{NodeID: id, DiskID: disk}), append(members, survey.Member{Node: id, Voter: true, End: -1})
		events = append(events, &metadata.BrokerRegistered{BrokerID: id, BrokerEpoch: int64(id), Incarnation: disk, DiskID: disk})
	}
	for i := 0; i < partitions; i += 10 {
		events = append(events, &metadata.TopicCreated{Name: fmt.Sprint("t", i), TopicID: uuid.UUID{9, byte(i >> 8), byte(i)}, Configs: map[string]string{"min.insync.replicas": "2"},
			Partitions: slices.Repeat([]metadata.PartitionState{{Leader: 2, Replicas: ids, ISR: ids}}, 10)})
	}
	b := metadata.NewBatch(metadata.Empty())
	for i, ev := range append(events, more...) {
		if err := b.Apply(int64(i), ev); err != nil {
			t.Fatal(err)
		}
	}
	f := &fake{infos: map[int32]*chronikapi.NodeInfoResponse{}, answers: map[int32]*survey.Answer{}}
	f.image, _ = b.Done()
	for _, id := range ids {
		f.infos[id] = &chronikapi.NodeInfoResponse{NodeID: id, Leader: 1, FaultFrom: chronikapi.None, ImageOffset: f.image.Offset(), Applied: f.image.Offset() + 1}
		for _, other := range ids {
			f.infos[id].Peers = append(f.infos[id].Peers, chronikapi.Peer{NodeID: other, State: chronikapi.PeerConnected})
		}
		f.answers[id] = &survey.Answer{LatestVersion: metadata.LatestVersion, Members: members, EntryHash: []byte{1}}
	}
	return f
}

func (f *fake) Image() *metadata.Image { return f.image }

func (f *fake) Ask(ctx context.Context, node int32, q survey.Question) (*survey.Answer, error) {
	if f.answers[node] == nil {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	a, info := *f.answers[node], *f.infos[node]
	if q.Subject == survey.Operations && a.Operations == nil {
		return nil, errors.New("not the controller")
	}
	info.SetVersion(survey.InfoVersion)
	a.Info = info.AppendTo(nil)
	return &a, nil
}

// kill ends nodes, and lets the others notice.
func (f *fake) kill(ids ...int32) {
	for _, id := range ids {
		f.answers[id] = nil
		for _, info := range f.infos {
			info.Peers[id-1].State = chronikapi.PeerRefused
		}
	}
}

// describe returns the state, the findings with their nodes, and with a ? the codes that were not judged.
func describe(v survey.Verdict) string {
	words := []string{v.State}
	for _, code := range slices.Sorted(slices.Values(Codes)) {
		if n, judged := v.Findings[string(code)]; n > 0 {
			words = append(words, strings.TrimSuffix(fmt.Sprintf("%s%v", code, v.Nodes[string(code)]), "[]"))
		} else if !judged && v.Findings != nil {
			words = append(words, string(code)+"?")
		}
	}
	return strings.Join(words, " ")
}

func TestVerdicts(t *testing.T) {
	rebalance := []metadata.Event{&metadata.OperationStarted{ID: 1, Kind: metadata.OperationRebalance, Node: -1}}
	blocked := &chronikapi.DescribeOperationsResponse{Operations: []chronikapi.Operation{{ID: 1, State: "running", Blocked: "no room"}}}
	for name, c := range map[string]struct {
		events []metadata.Event
		change func(f *fake)
		want   string
	}{
		"healthy":   {nil, func(*fake) {}, "HEALTHY"},
		"killed":    {nil, func(f *fake) { f.kill(3) }, "DEGRADED node-unreachable[3] partition-under-replicated"},
		"no quorum": {nil, func(f *fake) { f.kill(2, 3); f.infos[1].Leader = -1 }, "UNAVAILABLE min-isr-needs-all? no-controller no-quorum node-unreachable[2 3] partition-offline single-replica?"},
		"full disk": {nil, func(f *fake) { f.infos[3].DiskFull = true }, "DEGRADED node-disk-full[3]"},
		"damage":    {nil, func(f *fake) { f.infos[3].Damaged = []chronikapi.DamagedReplica{{Topic: "t0"}} }, "DEGRADED partition-repairing"},
		"diverged":  {nil, func(f *fake) { f.answers[3].EntryHash = []byte{2} }, "UNAVAILABLE metadata-diverged min-isr-needs-all? single-replica?"},
		"link":      {nil, func(f *fake) { f.infos[2].Peers[2].State = chronikapi.PeerUnreachable }, "DEGRADED link-broken[2]"},
		"upgrade":   {nil, func(f *fake) { f.answers[2].LatestVersion++ }, "HEALTHY upgrade-unfinalized"},

		"a node runs and does not report": {nil, func(f *fake) { f.answers[3] = nil }, "UNKNOWN view-partial"},
		"no node answers":                 {nil, func(f *fake) { f.kill(1, 2, 3) }, "UNKNOWN"},
		"own metadata is stale":           {nil, func(f *fake) { f.infos[2].ImageOffset++ }, "UNKNOWN"},
		"short transaction":               {nil, func(f *fake) { f.answers[2].Transactions = []survey.Transaction{{OpenMs: 1000}} }, "HEALTHY"},
		"long transaction":                {nil, func(f *fake) { f.answers[2].Transactions = []survey.Transaction{{OpenMs: 400_000}} }, "HEALTHY transaction-open"},
		"coordinator loads":               {nil, func(f *fake) { f.answers[2].Loading = true }, "HEALTHY transaction-open?"},
		"blocked operation":               {rebalance, func(f *fake) { f.answers[1].Operations = blocked.AppendTo(nil) }, "HEALTHY operation-blocked"},
		"unread operation":                {rebalance, func(*fake) {}, "HEALTHY node-healed? operation-blocked? operation-stalled?"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(t, 10, c.events...)
			c.change(f)
			if got := describe(Judge(t.Context(), f)); got != c.want {
				t.Errorf("%s: %s, expected %s", name, got, c.want)
			}
		})
	}
}

// A new code needs a metric, or a place among the exceptions of the manual.
func TestEveryCodeIsJudgedOrAboutAClient(t *testing.T) {
	source, err := os.ReadFile("../health/finding.go")
	if err != nil {
		t.Fatal(err)
	}
	left := map[health.Code]bool{}
	for _, m := range regexp.MustCompile(`Code = "([a-z-]+)"`).FindAllSubmatch(source, -1) {
		if code := health.Code(m[1]); !slices.Contains(Codes, code) {
			left[code] = true
		}
	}
	want := []health.Code{health.AddressUnreachable, health.ClusterUnreachable, health.NodesUnlisted, health.TopicsHidden}
	if got := slices.Sorted(maps.Keys(left)); !slices.Equal(got, want) {
		t.Errorf("these codes have no metric: %v", got)
	}
}

func BenchmarkJudge20000Partitions(b *testing.B) {
	f := newFake(b, 20_000)
	for b.Loop() {
		if v := Judge(b.Context(), f); v.State != string(health.Healthy) {
			b.Fatal(describe(v))
		}
	}
}

func TestRacksAreJudged(t *testing.T) {
	var events []metadata.Event
	for i, rack := range []string{"a", "b", ""} {
		events = append(events, &metadata.BrokerRegistered{BrokerID: int32(i + 1), BrokerEpoch: int64(i + 5), Incarnation: uuid.UUID{7}, DiskID: uuid.UUID{byte(i + 1)}, Rack: rack})
	}
	if got, want := describe(Judge(t.Context(), newFake(t, 10, events...))), "HEALTHY rack-holds-quorum rack-missing"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
