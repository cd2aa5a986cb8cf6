package kafkaserver

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	randomTopics     = 3
	randomPartitions = 10
)

// idleRig changes a node at random while a client fetches from it in three ways: in a session, in
// a session whose partitions never become idle, and without a session.
type idleRig struct {
	*trioNode
	t   *testing.T
	rnd *rand.Rand

	clients  [3]*client // in the order above
	sessions [2]int32
	epoch    int32
	version  int16
	template kmsg.FetchRequest // the fields that apply to all partitions
	wants    map[partKey]kmsg.FetchRequestTopicPartition
	changed  []partKey // since the last request; forgotten if they are not in wants
	seen     map[partKey]kmsg.FetchResponseTopicPartition

	trashed   map[string]uuid.UUID
	producers int64
	open      map[partKey]int64 // the producer of a partition's open transaction
	history   []string
}

// Under random changes, a session answers exactly as one that looks at all its partitions, and at
// the same time. What its client knows is what a fetch without a session returns.
func TestIdlePartitionsAtRandom(t *testing.T) {
	seeds := uint64(24)
	if testing.Short() {
		seeds = 4
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				const steps = 300
				g := newIdleRig(t, seed)
				var idle int64
				for range steps {
					g.step()
					idle += g.idlePartitions()
				}
				if idle < 3*steps {
					t.Errorf("only %d partitions were idle in %d steps", idle, steps)
				}
			})
		})
	}
}

func newIdleRig(t *testing.T, seed uint64) *idleRig {
	settings := secured("User:admin")
	settings[config.AllowWithoutACL] = "true"
	settings[config.ReplicaSelector] = config.RackAwareSelector
	g := &idleRig{
		trioNode: newTrioWith(t, settings).nodes[0],
		t:        t,
		rnd:      rand.New(rand.NewPCG(seed, 1)),
		version:  []int16{12, 16, 11, 10}[seed%4],
		template: *fetchRequest("", 0, nil),
		wants:    map[partKey]kmsg.FetchRequestTopicPartition{},
		seen:     map[partKey]kmsg.FetchResponseTopicPartition{},
		trashed:  map[string]uuid.UUID{},
		open:     map[partKey]int64{},
	}
	g.template.Topics = nil
	for i := range g.clients {
		g.clients[i] = g.dial(t)
	}
	for i := range randomTopics {
		g.create(fmt.Sprint("t", i))
	}
	return g
}

func (g *idleRig) note(words ...any) { g.history = append(g.history, fmt.Sprintln(words...)) }

func (g *idleRig) fail(format string, args ...any) {
	g.t.Helper()
	g.t.Fatalf("%s\nafter\n%v", fmt.Sprintf(format, args...), g.history[max(0, len(g.history)-12):])
}

func (g *idleRig) key(name string, id uuid.UUID, n int32) partKey {
	if g.version >= fetchTopicIDs {
		return partKey{id: id, index: n}
	}
	return partKey{name: name, index: n}
}

// create creates a topic, and makes the client ask for it.
func (g *idleRig) create(name string) {
	e := &metadata.TopicCreated{Name: name, TopicID: uuid.New(), TimestampMs: 1,
		Configs: map[string]string{"min.insync.replicas": "1"}}
	for n := range int32(randomPartitions) {
		e.Partitions = append(e.Partitions, metadata.PartitionState{Replicas: []int32{1, 2}, ISR: []int32{1}, Leader: 1})
		if k := g.key(name, e.TopicID, n); g.wants[k].PartitionMaxBytes == 0 {
			g.seek(k, 0)
		}
	}
	g.trio.propose(e)
}

func (g *idleRig) seek(k partKey, offset int64) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = k.index, offset, 1<<20
	if topic := g.image().Topic(k.name); topic != nil && g.rnd.IntN(3) == 0 {
		p.CurrentLeaderEpoch = topic.Partitions[k.index].LeaderEpoch
	}
	g.wants[k] = p
	g.changed = append(g.changed, k)
}

// step makes a few changes and fetches. Half of the fetches wait, and see one more change meanwhile.
func (g *idleRig) step() {
	for range g.rnd.IntN(3) {
		if g.rnd.IntN(5) == 0 {
			g.changeTerms()
		} else {
			g.changePartition()
		}
	}
	synctest.Wait()
	req := g.template
	req.MaxBytes = []int32{1, 400, 1 << 20, 1 << 20}[g.rnd.IntN(4)]
	req.MinBytes = []int32{1, 1, 1, 300}[g.rnd.IntN(4)]
	req.MaxWaitMillis = 400 * g.rnd.Int32N(2)
	g.note("fetch", req.MinBytes, req.MaxBytes, req.MaxWaitMillis)
	g.addPartitions(&req, g.changed)
	g.changed = nil
	var got [2]*kmsg.FetchResponse
	var took [2]time.Duration
	var reading sync.WaitGroup
	defer reading.Wait() // also if a change fails
	var answered atomic.Bool
	for i := range got {
		own := req
		own.SessionID, own.SessionEpoch = g.sessions[i], g.epoch
		reading.Go(func() {
			took[i] = elapsed(func() { got[i] = g.clients[i].ask(g.version, &own).(*kmsg.FetchResponse) })
			answered.Store(true)
		})
	}
	time.Sleep(100 * time.Millisecond)
	synctest.Wait()
	waits := !answered.Load()
	if waits {
		g.changePartition()
	}
	reading.Wait()
	if g.epoch == 0 {
		g.sessions = [2]int32{got[0].SessionID, got[1].SessionID}
		g.sessionByID(g.sessions[0])
		g.sessionByID(g.sessions[1]).close() // it stays in the table, without idle partitions
	}
	g.epoch++
	if got[0].ErrorCode != 0 || took[0] != took[1] || !reflect.DeepEqual(got[0].Topics, got[1].Topics) {
		g.fail("after %v: %+v\nwithout idle partitions, after %v: %+v", took[0], got[0], took[1], got[1])
	}
	g.learn(got[0])
	if !waits { // otherwise the response may be older than the last change
		g.compareWithFullFetch(req.MaxBytes == 1<<20)
	}
	g.advance(got[0])
}

func (g *idleRig) addPartitions(req *kmsg.FetchRequest, keys []partKey) {
	for _, k := range keys {
		if p, wanted := g.wants[k]; wanted {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: k.name, TopicID: k.id,
				Partitions: []kmsg.FetchRequestTopicPartition{p}})
		} else {
			req.ForgottenTopics = append(req.ForgottenTopics,
				kmsg.FetchRequestForgottenTopic{Topic: k.name, TopicID: k.id, Partitions: []int32{k.index}})
		}
	}
}

// learn updates what the client knows. An omitted partition has its last offsets and nothing else.
func (g *idleRig) learn(resp *kmsg.FetchResponse) {
	for k, p := range g.seen {
		p.ErrorCode, p.RecordBatches, p.PreferredReadReplica = 0, nil, -1
		g.seen[k] = p
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			g.seen[g.key(topic.Topic, topic.TopicID, p.Partition)] = p
		}
	}
}

func (g *idleRig) compareWithFullFetch(allRecords bool) {
	req := g.template
	for k := range g.wants {
		g.addPartitions(&req, []partKey{k})
	}
	for _, topic := range g.clients[2].ask(g.version, &req).(*kmsg.FetchResponse).Topics {
		for _, full := range topic.Partitions {
			k := g.key(topic.Topic, topic.TopicID, full.Partition)
			seen := g.seen[k]
			unsure := full.ErrorCode == errorCode(endUnknown(g.version))
			if unsure && seen.ErrorCode == 0 && g.hasRecords() {
				continue // see omitUnsure
			}
			sameState := seen.ErrorCode == full.ErrorCode && seen.HighWatermark == full.HighWatermark &&
				seen.LogStartOffset == full.LogStartOffset && seen.PreferredReadReplica == full.PreferredReadReplica
			sameRecords := bytes.Equal(full.RecordBatches, seen.RecordBatches) ||
				(!allRecords && bytes.HasPrefix(full.RecordBatches, seen.RecordBatches))
			if !sameState || !sameRecords {
				g.fail("%+v: the session shows %+v\nand a full fetch %+v", k, seen, full)
			}
		}
	}
}

func (g *idleRig) hasRecords() bool {
	for _, p := range g.seen {
		if len(p.RecordBatches) > 0 {
			return true
		}
	}
	return false
}

// advance reacts to a response as a consumer does. It leaves some errors for later.
func (g *idleRig) advance(resp *kmsg.FetchResponse) {
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			k := g.key(topic.Topic, topic.TopicID, p.Partition)
			want, wanted := g.wants[k]
			switch {
			case !wanted || g.rnd.IntN(8) == 0:
			case len(p.RecordBatches) > 0:
				g.seek(k, recordbatch.Select(p.RecordBatches, want.FetchOffset, p.HighWatermark, 1<<20).Next)
			case p.ErrorCode == kerr.FencedLeaderEpoch.Code:
				g.seek(k, want.FetchOffset)
			case p.ErrorCode == kerr.OffsetOutOfRange.Code:
				g.seek(k, g.rnd.Int64N(4))
			case p.ErrorCode == kerr.UnknownTopicID.Code:
				delete(g.wants, k)
				g.changed = append(g.changed, k)
			}
		}
	}
}

// changeTerms changes something that wakes no fetch. It prefers the usual state, in which fetches wait.
func (g *idleRig) changeTerms() {
	unusual := g.rnd.IntN(3) == 0
	kind := g.rnd.IntN(6)
	g.note("terms", kind, unusual)
	switch kind {
	case 0:
		g.template.IsolationLevel ^= 1
	case 1:
		g.template.Rack = map[bool]string{true: "r2"}[!unusual]
	case 2:
		suspects := map[bool][]int32{true: {2}}[!unusual]
		g.suspects.Store(&suspects)
	case 3:
		g.isolated.Store(unusual)
	case 4:
		synctest.Wait()
		for _, c := range g.connections(nil) {
			c.user = map[bool]string{true: "User:anna"}[unusual]
		}
	case 5: // a topic with any ACL is closed to the others
		acl := metadata.ACL{
			ACLPattern: metadata.ACLPattern{Resource: metadata.ACLTopic, Type: metadata.PatternLiteral, Name: "t0"},
			ACLEntry: metadata.ACLEntry{Principal: metadata.Anonymous, Host: metadata.Wildcard,
				Operation: metadata.OpRead, Permission: metadata.PermissionAllow},
		}
		wanted := !unusual
		if g.rnd.IntN(2) == 0 {
			acl.Permission, wanted = metadata.PermissionDeny, unusual
		}
		switch has := g.image().HasACL(acl); {
		case wanted && !has:
			g.trio.propose(&metadata.ACLsChanged{ACLPattern: acl.ACLPattern, Add: []metadata.ACLEntry{acl.ACLEntry}})
		case !wanted && has:
			g.trio.propose(&metadata.ACLsChanged{ACLPattern: acl.ACLPattern, Remove: []metadata.ACLEntry{acl.ACLEntry}})
		}
	}
}

// changePartition changes one partition or its topic, or what the client asks of it.
func (g *idleRig) changePartition() {
	name, n := fmt.Sprint("t", g.rnd.IntN(randomTopics)), g.rnd.Int32N(randomPartitions)
	topic := g.image().Topic(name)
	if topic == nil {
		g.bringBack(name)
		return
	}
	k, state, r := g.key(name, topic.ID, n), topic.Partitions[n], g.replica(name, n)
	kind := g.rnd.IntN(40)
	g.note("change", kind, name, n)
	switch {
	case kind < 16 && r.Leads():
		g.check(r.AppendInternal(records(1+g.rnd.IntN(2), 100), r.LeaderEpoch(), func(error) {}))
	case kind < 19 && r.Leads():
		g.transact(partKey{id: topic.ID, index: n})
	case kind < 24:
		g.check(r.Log().AdvanceStart(r.HighWatermark()))
	case kind < 29:
		leader := []int32{1, 1, 1, 2}[g.rnd.IntN(4)]
		g.trio.propose(&metadata.SetLeader{Name: name, TopicID: topic.ID, Partition: n, Leader: leader,
			ISR: []int32{leader}, Unclean: !state.InISR(leader),
			LeaderEpoch: state.LeaderEpoch + 1, PartitionEpoch: state.PartitionEpoch + 1})
	case kind < 33: // the follower gets no records, so it holds the high watermark back
		isr := []int32{1, 2}
		if len(state.ISR) == 2 {
			isr = []int32{state.Leader}
		}
		var epochs []int64
		for _, id := range isr {
			epochs = append(epochs, g.image().Broker(id).Epoch)
		}
		g.trio.propose(&metadata.UpdateISR{Name: name, TopicID: topic.ID, Partition: n, ISR: isr, BrokerEpochs: epochs,
			LeaderEpoch: state.LeaderEpoch, PartitionEpoch: state.PartitionEpoch + 1})
	case kind < 37:
		g.seek(k, g.rnd.Int64N(r.HighWatermark()+1))
	case kind < 38:
		delete(g.wants, k)
		g.changed = append(g.changed, k)
	case kind < 39:
		g.trio.propose(&metadata.TopicDeleted{Name: name, TopicID: topic.ID, TimestampMs: 2})
	default:
		g.trashed[name] = topic.ID
		g.trio.propose(&metadata.TopicTrashed{Name: name, TopicID: topic.ID,
			TrashName: metadata.TrashName(topic.ID), TimestampMs: 2})
	}
}

// bringBack restores a topic from the trash, or creates it again.
func (g *idleRig) bringBack(name string) {
	g.note("bring back", name)
	id, trashed := g.trashed[name]
	if !trashed {
		g.create(name)
		return
	}
	delete(g.trashed, name)
	g.trio.propose(&metadata.TopicRestored{TopicID: id, Name: name, TimestampMs: 3})
	for n := range int32(randomPartitions) {
		if k := g.key(name, id, n); g.wants[k].PartitionMaxBytes == 0 {
			g.seek(k, 0)
		}
	}
}

// transact begins a transaction in a partition, or ends the one that is open.
func (g *idleRig) transact(k partKey) {
	var batch []byte
	var err error
	if producer, open := g.open[k]; open {
		delete(g.open, k)
		marker := recordbatch.Marker{Commit: g.rnd.IntN(2) == 0, Started: 1}
		batch, err = recordbatch.BuildMarker(producer, 0, marker, time.Now().UnixMilli())
	} else {
		g.producers++
		g.open[k] = g.producers
		b := recordbatch.NewBuilder()
		b.SetProducer(g.producers, 0, 0)
		b.SetTransactional()
		b.Append(time.Now().UnixMilli(), nil, []byte("v"))
		batch, err = b.Build(recordbatch.None)
	}
	g.check(err)
	r := g.deps.Replicas.Get(k.id, k.index)
	_, err = r.AppendTransactional(batch, r.LeaderEpoch(), 1, func(error) {})
	g.check(err)
}

func (g *idleRig) check(err error) {
	g.t.Helper()
	if err != nil {
		g.fail("%v", err)
	}
}
