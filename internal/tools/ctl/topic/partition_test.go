package topic

import (
	"bytes"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient/replicacheck"
)

// troubled returns partitions with each kind of problem, and a healthy one.
func troubled() *health.Status {
	p := func(n int32, leader int32, live []int32, edit func(*health.Partition)) health.Partition {
		s := health.Partition{Topic: "orders", Partition: n, Leader: leader, LeaderEpoch: 4, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}, Live: live, MinISR: 2}
		s.UnderReplicated = len(live) < 3
		edit(&s)
		return s
	}
	return &health.Status{Findings: []health.Finding{{Severity: health.Degraded, Text: "node 2 is fenced: the controller has not heard from it", Next: "start node 2 again: chronik-server start --config FILE"}},
		Partitions: []health.Partition{
			p(0, 1, []int32{1, 2, 3}, func(*health.Partition) {}),
			p(1, -1, []int32{}, func(s *health.Partition) { s.Offline, s.UnderMinISR = true, true }),
			p(2, 3, []int32{3}, func(s *health.Partition) { s.UnderMinISR = true }),
			p(3, 3, []int32{3, 1}, func(s *health.Partition) { s.AtMinISR = true }),
			p(4, 3, []int32{3, 1}, func(s *health.Partition) { s.MinISR = 1 }),
			p(5, 3, []int32{1, 2, 3}, func(s *health.Partition) { s.Damaged, s.UnderReplicated = []int32{3}, false }),
			p(6, 3, []int32{1, 2, 3}, func(s *health.Partition) { s.Damaged, s.UnderReplicated = []int32{1, 2}, false }),
			p(7, 3, []int32{1, 2, 3}, func(s *health.Partition) { s.LeaderFull = true }),
		}}
}

func TestTroubledPartitionsAreShown(t *testing.T) {
	s := troubled()
	var b bytes.Buffer
	if err := cli.Write(&b, cli.Table, cli.Style{}, partitionStatusView(s, s.Partitions, s.Partitions[1:])); err != nil {
		t.Fatal(err)
	}
	ctltest.Golden(t, "partition-status-troubled", b.String())
	taken := map[string]partitionFilter{"0 1 2 3 4 5 6 7": {}, "5 6": {damaged: true}, "1": {offline: true}, "1 2": {underMin: true}, "1 2 3 4": {underReplicated: true}, "3": {atMin: true}, "1 3": {offline: true, atMin: true}}
	for want, f := range taken {
		var got []string
		for i := range s.Partitions {
			if f.takes(&s.Partitions[i]) {
				got = append(got, string(rune('0'+i)))
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%+v takes %v, want %s", f, got, want)
		}
	}
}

func TestReplicasAreShown(t *testing.T) {
	check := func(node int32, v replicacheck.Verdict, detail string) replicacheck.Replica {
		return replicacheck.Replica{Node: node, InSync: node != 3, LeaderEpoch: 4, EndOffset: 1200, HighWatermark: 1200, ComparedTo: 1200, Batches: 80, Checksum: "0badcafe", Verdict: v, DiffersAt: -1, Detail: detail}
	}
	r := &replicacheck.Report{Source: "h:1, h:2, h:3", Verdict: replicacheck.Differs, Batches: 160, Notes: []string{"a note"}, Partitions: []replicacheck.Partition{
		{Topic: "orders", Leader: 1, To: 1200, Verdict: replicacheck.Equal, Replicas: []replicacheck.Replica{check(1, replicacheck.Equal, ""), check(2, replicacheck.Equal, "")}},
		{Topic: "orders", Partition: 1, Leader: -1, To: 1200, Verdict: replicacheck.Differs, Replicas: []replicacheck.Replica{check(1, replicacheck.Equal, ""),
			check(2, replicacheck.Differs, "first difference from node 1 in the batch that ends at offset 77"), check(3, replicacheck.Unchecked, "the node is fenced")}},
	}}
	for _, f := range []cli.Format{cli.Table, cli.Wide, cli.CSV} {
		var b bytes.Buffer
		if err := cli.Write(&b, f, cli.Style{}, replicaView(r, f == cli.Wide)); err != nil {
			t.Fatal(err)
		}
		ctltest.Golden(t, "partition-verify-"+string(f), b.String())
	}
}

func TestUnreadablePartitionIsNotShownAsEmptyOrVerified(t *testing.T) {
	replicas := []replicacheck.Replica{{Node: 1, ComparedTo: -1, Verdict: replicacheck.Damaged}}
	r := &replicacheck.Report{Verdict: replicacheck.Damaged, Partitions: []replicacheck.Partition{
		{Topic: "orders", Partition: 3, Leader: 1, Verdict: replicacheck.Damaged, Replicas: replicas}}}
	var b bytes.Buffer
	if err := writeReplicas(&b, cli.Style{}, r); err != nil {
		t.Fatal(err)
	}
	text := strings.Join(strings.Fields(b.String()), " ")
	if !hasDamage(r) || !strings.Contains(text, "orders 3 1 - - - - 1") || strings.Contains(text, "checksums verified") {
		t.Error(b.String())
	}
}

func TestDiscardSaysWhetherTransactionsAreKnown(t *testing.T) {
	for known, want := range []string{"no transaction is known", "end partly"} {
		plan := chronikapi.DiscardPlan{Transactions: make([]chronikapi.CutTransaction, known)}
		risks := discardRisks("orders", &chronikapi.DiscardDamageResponse{Plan: plan})
		if !strings.Contains(strings.Join(risks, "\n"), want) {
			t.Errorf("%d transactions: %q", known, risks)
		}
	}
}
