package nemesis

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// stepWithin bounds one change of the members, with an election in its middle.
const stepWithin = 90 * time.Second

// memberRun changes the members of a cluster while its metadata changes and controllers are killed.
type memberRun struct {
	t       *testing.T
	cluster *testcluster.Cluster
	client  *kgo.Client
	rng     *rand.Rand
	members []int // indexes of the nodes that are in the cluster

	mu    sync.Mutex // guards the rest
	acked int        // the last acknowledged value of the changing setting
	count int
}

// observer returns an Observer of the members.
func (r *memberRun) observer() *Observer {
	var addresses []string
	for _, i := range r.members {
		addresses = append(addresses, r.cluster.Nodes[i].Kafka)
	}
	o, err := NewObserver(addresses)
	if err != nil {
		r.t.Fatal(err)
	}
	return o
}

// change raises a setting of the cluster again and again until ctx is done.
func (r *memberRun) change(ctx context.Context) {
	admin := kadm.NewClient(r.client)
	for n := 1; ctx.Err() == nil; n++ {
		value := strconv.Itoa(1_000_000 + n)
		within, cancel := context.WithTimeout(ctx, 10*time.Second)
		res, err := admin.AlterBrokerConfigs(within, []kadm.AlterConfig{{Name: "message.max.bytes", Value: &value}})
		cancel()
		if err == nil && len(res) == 1 && res[0].Err == nil {
			r.mu.Lock()
			r.acked, r.count = n, r.count+1
			r.mu.Unlock()
		}
		_ = pause.For(ctx, 10*time.Millisecond)
	}
}

// enoughChanges reports whether enough changes were acknowledged for the run to show something.
func (r *memberRun) enoughChanges() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.count >= 20
}

// killController kills the controller after a random time, and restarts it. It does not await the node that is being removed, which may by
// then have to be added again.
func (r *memberRun) killController(ctx context.Context, o *Observer, removed int) error {
	if err := pause.For(ctx, time.Duration(r.rng.IntN(1500))*time.Millisecond); err != nil {
		return err
	}
	i := o.Controller(ctx)
	if i < 0 {
		return nil // an election is under way
	}
	s := r.cluster.Nodes[r.members[i]]
	s.Kill()
	_ = pause.For(ctx, time.Duration(r.rng.IntN(1000))*time.Millisecond)
	if r.members[i] == removed {
		go func() { _ = s.TryRestart() }()
		return nil
	}
	return s.TryRestart()
}

// step repeats a request until it succeeds, and kills the controller meanwhile. removed is the index of the node that is removed, or -1.
func (r *memberRun) step(what string, removed int, request func(ctx context.Context) error) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), stepWithin)
	defer cancel()
	began := time.Now()
	o := r.observer()
	defer o.Close()
	killed := make(chan error, 1)
	go func() { killed <- r.killController(ctx, o, removed) }()
	err := poll.Retry(ctx, func() error { return request(ctx) })
	if kill := <-killed; err != nil || kill != nil {
		r.t.Fatalf("%s: %v; restart of the controller: %v", what, err, kill)
	}
	r.t.Logf("%s: %v", what, time.Since(began).Round(time.Millisecond))
}

// add starts a node and has it admitted.
func (r *memberRun) add() {
	r.t.Helper()
	s, ready := r.cluster.Join()
	id := int32(len(r.cluster.Nodes))
	r.step(fmt.Sprintf("add node %d", id), -1, func(ctx context.Context) error {
		host, port, err := net.SplitHostPort(s.WAL)
		if err != nil {
			return err
		}
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return err
		}
		req := kmsg.NewPtrAddRaftVoterRequest()
		req.VoterID, req.TimeoutMillis = id, 5000
		req.Listeners = []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: host, Port: uint16(n)}}
		resp, err := req.RequestWith(ctx, r.client)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil && resp.ErrorCode != kerr.DuplicateVoter.Code && !isMember(resp.ErrorMessage) {
			return fmt.Errorf("%w: %s", err, *resp.ErrorMessage)
		}
		return nil
	})
	if err := <-ready; err != nil {
		r.t.Fatalf("start node %d: %v", id, err)
	}
	r.members = append(r.members, int(id)-1)
}

// isMember reports whether a node was not added because an earlier request, whose answer was lost, has added it.
func isMember(message *string) bool {
	return message != nil && strings.Contains(*message, "is an observer")
}

// remove removes the node at a place in members.
func (r *memberRun) remove(at int) {
	r.t.Helper()
	id := int32(r.members[at] + 1)
	r.step(fmt.Sprintf("remove node %d", id), r.members[at], func(ctx context.Context) error {
		req := kmsg.NewPtrUnregisterBrokerRequest()
		req.BrokerID = id
		resp, err := req.RequestWith(ctx, r.client)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return fmt.Errorf("%w: %s", err, *resp.ErrorMessage)
		}
		return nil
	})
	r.members = slices.Delete(r.members, at, at+1)
}

// settle waits until all members have equal images with the given number of voters.
func (r *memberRun) settle(voters int) (im *metadata.Image) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), stepWithin)
	defer cancel()
	o := r.observer()
	defer o.Close()
	began := time.Now()
	poll.Until(r.t, stepWithin, fmt.Sprint(voters, " voters"), func() (err error) {
		infos := o.Infos(ctx)
		for i, in := range infos {
			if in == nil {
				continue
			}
			if im, err = o.Image(ctx, i, in.ImageOffset); err == nil && len(im.Voters()) == voters {
				return nil
			}
		}
		return fmt.Errorf("%d nodes: %s", len(r.members), positions(infos))
	})
	r.t.Logf("%d voters after another %v", voters, time.Since(began).Round(time.Millisecond))
	return im
}

// TestMembersChangeUnderKills grows a cluster from three nodes to five and shrinks it again, the last time by its controller. Each step is
// interrupted by the death of the controller. No acknowledged change is lost, and all images are equal in the end.
func TestMembersChangeUnderKills(t *testing.T) {
	seed := rounds.Seed(t)
	r := &memberRun{t: t, cluster: testcluster.StartCluster(t, 3, testcluster.Options{}), rng: rand.New(rand.NewPCG(seed, 1)), members: []int{0, 1, 2}}
	var err error
	if r.client, err = kgo.NewClient(kgo.SeedBrokers(r.cluster.Addresses()...), kgo.MetadataMinAge(100*time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.client.Close)
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var changes sync.WaitGroup
	changes.Go(func() { r.change(ctx) })

	r.add()
	r.settle(3)
	r.add()
	r.settle(5)
	r.remove(4)
	r.settle(3)
	o := r.observer()
	at := o.Controller(ctx)
	o.Close()
	r.remove(max(at, 0))
	r.settle(3)

	poll.Reached(t.Context(), stepWithin, r.enoughChanges)
	stop()
	changes.Wait()
	within, cancel := context.WithTimeout(context.Background(), stepWithin)
	defer cancel()
	o = r.observer()
	defer o.Close()
	images, err := o.Settle(within, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	for i, im := range images {
		if im.Hash() != images[0].Hash() {
			t.Errorf("node %d has another image than node %d at offset %d", r.members[i]+1, r.members[0]+1, im.Offset())
		}
	}
	value, _ := strconv.Atoi(images[0].Config(metadata.ResourceBroker, "")["message.max.bytes"])
	if value-1_000_000 < r.acked || !r.enoughChanges() {
		t.Errorf("the setting is %d; change %d was acknowledged, one of %d", value, r.acked, r.count)
	}
	t.Logf("%d changes acknowledged", r.count)
}
