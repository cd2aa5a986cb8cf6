package torture

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const (
	changeWithin = 40 * time.Second // time to start a change while a fault lasts
	longWithin   = 5 * time.Minute  // time for a long change
	askWithin    = 5 * time.Second
	restWithin   = 2 * time.Minute // time for all operations to end once the cluster is whole
	extra        = 4               // the node that joins and leaves
)

// operator changes the cluster while faults are injected. It makes one change at a time.
type operator struct {
	t      *testing.T
	c      *metaclient.Client
	r      *rand.Rand
	nodes  []*testcluster.Server // the founders and the extra node
	runs   bool                  // the extra node was started
	wiped  int32                 // the node that waits for replace-disk
	left   []change
	ended  chan struct{} // closed when the latest change has ended
	long   bool          // that change may last for several faults
	done   map[string]int
	denied map[string]int
}

// change is a kind of change. do returns an error of the cluster; it is repeated while the cluster is not reachable.
type change struct {
	name string
	do   func(o *operator, ctx context.Context) error
	// before runs while there is no fault. It may be nil.
	before func(o *operator, ctx context.Context) error
	// long is set for changes that take a node out of the cluster and bring it back. Faults go on meanwhile, and the change must succeed.
	long bool
}

var changes = []change{
	{name: "add-node", do: (*operator).add},
	{name: "rebalance", do: func(o *operator, ctx context.Context) error { return o.start(ctx, "rebalance", -1) }},
	{name: "reassign", do: (*operator).reassign},
	{name: "reassign and cancel", do: (*operator).reassignAndCancel},
	{name: "drain", do: func(o *operator, ctx context.Context) error { return o.start(ctx, "drain", o.founder()) }},
	{name: "cancel", do: (*operator).cancel},
	{name: "remove-node", do: func(o *operator, ctx context.Context) error { return o.start(ctx, "remove-node", extra) }},
	{name: "replace-disk", before: (*operator).loseDisk, do: (*operator).replaceDisk, long: true},
	{name: "remove and add a founder", do: (*operator).renewFounder, long: true},
}

func newOperator(t *testing.T, c *testcluster.Cluster, seed uint64) *operator {
	client, err := metaclient.OpenTarget("chronik-torture", metaclient.Target{Bootstrap: c.Addresses()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	o := &operator{t: t, c: client, r: rand.New(rand.NewPCG(seed, 5)), nodes: append(slices.Clone(c.Nodes), c.Prepare()), ended: make(chan struct{}),
		done: map[string]int{}, denied: map[string]int{}}
	close(o.ended)
	return o
}

// founder returns the id of a random founder.
func (o *operator) founder() int32 { return 1 + o.r.Int32N(extra-1) }

// begin starts the next change, unless the previous one is still running. It is called between two faults.
func (o *operator) begin(ctx context.Context) error {
	if o.busy() {
		return nil
	}
	if len(o.left) == 0 { // node 4 joins first, or most others would be refused
		o.left = slices.Clone(changes)
		o.r.Shuffle(len(o.left)-1, func(i, j int) { o.left[i+1], o.left[j+1] = o.left[j+1], o.left[i+1] })
	}
	next := o.left[0]
	o.left = o.left[1:]
	if next.before != nil {
		if err := next.before(o, ctx); err != nil {
			return fmt.Errorf("before %s: %w", next.name, err)
		}
	}
	o.ended, o.long = make(chan struct{}), next.long
	go func() {
		defer close(o.ended)
		o.change(ctx, next)
	}()
	return nil
}

// busy reports whether a change is running. It waits for the end of one that is not long.
func (o *operator) busy() bool {
	if !o.long {
		<-o.ended
	}
	select {
	case <-o.ended:
		return false
	default:
		return true
	}
}

// change makes a change and counts it. Refusals are expected, because most changes exclude each other.
func (o *operator) change(ctx context.Context, next change) {
	if next.long {
		ctx, cancel := context.WithTimeout(ctx, longWithin)
		defer cancel()
		if err := next.do(o, ctx); err != nil {
			o.t.Errorf("%s: %v", next.name, err)
			return
		}
		o.done[next.name]++
		return
	}
	ctx, cancel := context.WithTimeout(ctx, changeWithin)
	defer cancel()
	err := o.insist(ctx, next)
	if errors.Is(err, kerr.VoterNotFound) || errors.Is(err, kerr.InvalidReplicaAssignment) { // node 4 has left
		next = changes[0]
		err = o.insist(ctx, next)
	}
	if err != nil {
		o.denied[next.name]++
		o.t.Logf("%s: %v", next.name, err)
		return
	}
	o.done[next.name]++
}

// insist repeats a change until the cluster has answered.
func (o *operator) insist(ctx context.Context, next change) error {
	return until(ctx, "ask for a change", func(ctx context.Context) error {
		err := next.do(o, ctx)
		return poll.FinalIf(err, cli.ExitCode(err) != cli.ExitUnreachable && !errors.Is(err, context.DeadlineExceeded))
	})
}

func (o *operator) start(ctx context.Context, kind string, node int32) error {
	_, err := o.c.StartOperation(ctx, &chronikapi.StartOperationRequest{Kind: kind, NodeID: node, Reason: "torture"})
	return err
}

// run starts node 4, which then waits for its admission.
func (o *operator) run() {
	if !o.runs {
		o.runs = true
		go func() { _ = o.nodes[extra-1].TryRestart() }() // it may be killed before it is ready
	}
}

// admit adds node 4 unless it is a member.
func (o *operator) admit(ctx context.Context) error {
	o.run()
	s := o.nodes[extra-1]
	_, err := o.c.AddNode(ctx, &chronikapi.AddNodeRequest{NodeID: extra, Endpoints: []chronikapi.NodeEndpoint{endpoint("kafka", s.Kafka),
		endpoint("wal", s.ProxiedWAL), endpoint("raft", s.ProxiedRaft)}})
	if errors.Is(err, kerr.DuplicateVoter) {
		return nil
	}
	return err
}

func (o *operator) add(ctx context.Context) error {
	if err := o.admit(ctx); err != nil {
		return err
	}
	err := o.start(ctx, "rebalance", -1)
	if errors.Is(err, kerr.ReassignmentInProgress) {
		return nil
	}
	return err
}

func endpoint(listener, address string) chronikapi.NodeEndpoint {
	host, port, _ := strings.Cut(address, ":")
	e := chronikapi.NodeEndpoint{Listener: listener, Host: host}
	_, _ = fmt.Sscan(port, &e.Port) // an address of testcluster
	return e
}

// reassign moves two partitions to three random nodes.
func (o *operator) reassign(ctx context.Context) error {
	nodes := []int32{1, 2, 3}
	if o.runs {
		nodes = append(nodes, extra)
	}
	targets := map[int32][]int32{}
	for range 2 {
		o.r.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
		targets[o.r.Int32N(partitions)] = slices.Clone(nodes[:3])
	}
	return o.assign(ctx, targets)
}

func (o *operator) reassignAndCancel(ctx context.Context) error {
	if err := o.reassign(ctx); err != nil {
		return err
	}
	pause.For(ctx, time.Duration(o.r.IntN(300))*time.Millisecond)
	all := map[int32][]int32{}
	for p := range int32(partitions) {
		all[p] = nil
	}
	return o.assign(ctx, all)
}

// assign reassigns partitions of the main topic; nil cancels.
func (o *operator) assign(ctx context.Context, targets map[int32][]int32) error {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	t := kmsg.NewAlterPartitionAssignmentsRequestTopic()
	t.Topic = topic
	for n, replicas := range targets {
		p := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
		p.Partition, p.Replicas = n, replicas
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, o.c.Kafka())
	if err != nil {
		return metaclient.Explain("reassign", err)
	}
	errs := []error{kerr.ErrorForCode(resp.ErrorCode)}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); !errors.Is(err, kerr.NoReassignmentInProgress) {
				errs = append(errs, err)
			}
		}
	}
	return errors.Join(errs...)
}

// cancel ends the newest operation.
func (o *operator) cancel(ctx context.Context) error {
	all, err := o.c.Operations(ctx, 0)
	if err != nil || len(all) == 0 {
		return err
	}
	return o.c.CancelOperation(ctx, all[len(all)-1].ID)
}

// rest waits until no operation runs and nothing moves, and removes node 4. Then nodes 1 to 3 have all replicas.
func (o *operator) rest(ctx context.Context) error { return o.finish(ctx, true) }

// finish waits until no operation runs and nothing moves. If founders is set, it also removes node 4.
func (o *operator) finish(ctx context.Context, founders bool) error {
	<-o.ended
	ctx, cancel := context.WithTimeout(ctx, restWithin)
	defer cancel()
	return poll.Retry(ctx, func() error {
		running, err := o.running(ctx)
		switch {
		case err != nil:
			return err
		case len(running) > 0:
			for i := range running {
				if running[i].Kind == "drain" {
					_ = o.c.CancelOperation(ctx, running[i].ID) // it is asked for again
				}
			}
			return fmt.Errorf("an operation is stuck: %+v", running)
		case !o.runs || !founders:
			return nil
		}
		if err := o.start(ctx, "remove-node", extra); !errors.Is(err, kerr.VoterNotFound) { // otherwise it has left
			return fmt.Errorf("remove-node is stuck: %v", err)
		}
		o.runs = false
		return poll.FinalIf(wipe(o.nodes[extra-1]), true)
	})
}

// running returns the operations that run, and one for reassignments that do not belong to any.
func (o *operator) running(ctx context.Context) ([]health.Operation, error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	all, err := o.c.Operations(ctx, 0)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(x health.Operation) bool { return !x.Running() })
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, o.c.Kafka())
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) > 0 {
		all = append(all, health.Operation{Kind: "reassignment", Detail: fmt.Sprintf("%+v", resp.Topics)})
	}
	return all, kerr.ErrorForCode(resp.ErrorCode)
}

// report returns how often each change was made, and how often it was refused.
func (o *operator) report() string {
	var parts []string
	for _, c := range slices.Sorted(maps.Keys(o.done)) {
		parts = append(parts, fmt.Sprintf("%s %d", c, o.done[c]))
	}
	refused := 0
	for _, n := range o.denied {
		refused += n
	}
	return fmt.Sprintf("changes to the cluster: %s; refused: %d", strings.Join(parts, ", "), refused)
}
