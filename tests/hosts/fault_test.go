package hosts

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/testkit/stopwatch"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// H4: the process still sends heartbeats, but can acknowledge nothing.
func TestHostsLeaderWhoseDiskHangsIsReplaced(t *testing.T) {
	parallel(t)
	needStrace(t)
	for _, role := range []string{"broker", "controller"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			r := start(t, 3)
			r.serve(rotations(1, 2, 3)...)
			victim, others := r.roles()
			if role == "broker" {
				victim = others[0]
			}
			hung := r.delaySyncs(victim, testcluster.Hang)
			began := time.Now()
			r.awaitBlame(victim, chronikapi.TroubleDiskHangs, leadsNothing(victim))
			r.awaitWritable(began)
			r.awaitProbe(victim, "/readyz", http.StatusServiceUnavailable)
			hung.Detach()
			r.awaitProbe(victim, "/readyz", http.StatusOK)
			r.finish()
		})
	}
}

// H5: the node's heartbeats are answered, but the controller cannot send it the metadata.
func TestHostsLeaderBehindAOneWayFirewallIsReplaced(t *testing.T) {
	parallel(t)
	r := start(t, 3)
	r.serve(rotations(1, 2, 3)...)
	controller, others := r.roles()
	victim := others[0]
	r.Net.Firewall(int(controller)-1, int(victim)-1)
	began := time.Now()
	r.create("unknown-to-its-leader", []int32{victim, controller, others[1]})
	r.awaitBlame(victim, chronikapi.TroubleNoMetadata, leadsNothing(victim))
	r.awaitWritable(began)
	r.awaitProbe(victim, "/readyz", http.StatusServiceUnavailable)
	r.load.Check(r.node(controller).Kafka)
	r.Net.Heal()
	r.finish()
}

// H5: the node's heartbeats arrive, but nothing reaches it, and the metadata does not change.
func TestHostsLeaderThatReceivesNothingIsReplaced(t *testing.T) {
	parallel(t)
	r := start(t, 3)
	r.serve(rotations(1, 2, 3)...)
	controller, others := r.roles()
	victim := others[0]
	r.Net.Cut(int(controller)-1, int(victim)-1)
	r.Net.Cut(int(others[1])-1, int(victim)-1)
	began := time.Now()
	r.await("the fence", func(s *health.Status) bool { return leadsNothing(victim)(s) && inNoISR(victim)(s) })
	r.awaitWritable(began)
	r.Net.Heal()
	r.finish()
}

// H6: the followers have all acknowledged records and reach each other, and the leader reaches only the controller.
func TestHostsLeaderThatIsCutOffFromItsFollowersYields(t *testing.T) {
	parallel(t)
	r := start(t, 5)
	_, others := r.roles()
	r.serve(rotations(others[:3]...)...)
	victim := others[0]
	r.cut(victim, others[1])
	r.cut(victim, others[2])
	began := time.Now()
	r.awaitBlame(victim, chronikapi.TroubleCutOff, leadsNothing(victim))
	r.awaitWritable(began)
	r.Net.Heal()
	r.finish()
}

// H7: the other two replicas suffice for min.insync.replicas. Under this light load the follower always catches up, and must stay out anyway.
func TestHostsSlowFollowerLeavesTheISR(t *testing.T) {
	const perSync, watched = time.Second, 12 * time.Second // longer than a follower must be well
	parallel(t)
	needStrace(t)
	r := start(t, 3)
	controller, others := r.roles()
	victim := others[0]
	r.serve([]int32{controller, others[1], victim}, []int32{others[1], controller, victim})
	slow := r.delaySyncs(victim, perSync)
	r.awaitBlame(victim, chronikapi.TroubleSlowFollower, inNoISR(victim))
	r.awaitAcks()
	left := time.Now()
	for ; time.Since(left) < watched; time.Sleep(askEvery) {
		r.await("a status", func(s *health.Status) bool {
			if !inNoISR(victim)(s) {
				t.Fatalf("node %d is still slow, and back in an ISR after %v: %+v", victim, time.Since(left), s.Partitions)
			}
			return true
		})
	}
	stopwatch.Limit(t, "the slowest acknowledgement without the follower", r.load.LongestGap(left), perSync)
	slow.Detach()
	r.finish()
}

// H9: half of the brokers stay silent, but the others are a majority of the voters and have all records.
func TestHostsTwoVotersOfFourNodesServeAfterAPowerCut(t *testing.T) {
	parallel(t)
	r := start(t, 3)
	r.join()
	r.serve(rotations(1, 2, 3, 4)...)
	voters := r.awaitHealthy().Quorum.Voters
	if len(voters) != 3 {
		t.Fatalf("the voters are %v, want three", voters)
	}
	for _, s := range r.Nodes { // so that no node sees another one end
		if err := s.Pause(); err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range r.Nodes {
		s.Kill()
	}
	off := []int32{voters[0], 1 + 2 + 3 + 4 - voters[0] - voters[1] - voters[2]}
	began := time.Now()
	r.restart(voters[1:]...)
	for _, id := range off {
		r.awaitBlame(id, "", leadsNothing(id))
	}
	r.awaitAcks()
	t.Logf("all partitions acknowledge after %v", r.load.LongestGap(began))
	r.load.Check(r.node(voters[1]).Kafka)
	r.restart(off...)
	r.finish()
}

// join adds a node to the cluster.
func (r *rig) join() {
	r.t.Helper()
	s, ready := r.Join()
	host, port, err := net.SplitHostPort(s.ProxiedWAL)
	number, badPort := strconv.Atoi(port)
	if err := errors.Join(err, badPort); err != nil {
		r.t.Fatal(err)
	}
	r.retry("the admission of a node", func(ctx context.Context) error {
		_, err := r.tool.AddNode(ctx, &chronikapi.AddNodeRequest{NodeID: int32(len(r.Nodes)),
			Endpoints: []chronikapi.NodeEndpoint{{Listener: "wal", Host: host, Port: int32(number)}}})
		if errors.Is(err, kerr.DuplicateVoter) { // an earlier attempt has succeeded
			return nil
		}
		return err
	})
	if err := <-ready; err != nil {
		r.t.Fatal(err)
	}
}

// restart starts nodes together, and waits until they are ready.
func (r *rig) restart(ids ...int32) {
	r.t.Helper()
	ready := make(chan error, len(ids))
	for _, id := range ids {
		go func() { ready <- r.node(id).TryRestart() }()
	}
	var err error
	for range ids {
		err = errors.Join(err, <-ready)
	}
	if err != nil {
		r.t.Fatalf("start nodes %v: %v", ids, err)
	}
}
