package fetcher

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
)

func TestCopiesAndFollowsTheSourcesLeaders(t *testing.T) {
	run(t, func(r *rig) {
		r.produce("a", 0, "x", "y", "z")
		r.must(r.source.DeleteRecords("a", 0, 2))
		r.mirror("a", true)
		r.expect(time.Second, "a", "3", "0")
		for i := range int32(4) {
			r.must(r.source.MoveTopicPartition("a", 1, i%2))
			r.produce("a", 1, "x")
		}
		r.expect(2*time.Second, "a", "3", "4")
		all := r.progress("a")
		if p := all[0]; p.Start != 2 || p.SourceStart != 2 || p.SourceEnd != 3 || p.Skipped != 2 || p.Records != 1 || p.FirstCopy || p.Unverified ||
			p.BehindMs < 0 || p.BehindMs > 2*maxWait.Milliseconds() || p.Error != "" || p.LeaderEpoch != metadata.MirrorEpochGap {
			r.Errorf("progress %+v", p)
		}
		if got, want := r.Totals(), []Totals{{"m", all[0].Bytes + all[1].Bytes, 5}}; !slices.Equal(got, want) {
			r.Errorf("totals %v, want %v", got, want)
		}

		r.must(r.MoveStarts(r.Context(), 2, []Start{{r.topic("a").ID, 1, 99}}))
		if p := r.progress("a")[1]; p.Start != 4 {
			r.Errorf("start %d, want the high watermark", p.Start)
		}
		if r.MoveStarts(r.Context(), 1, []Start{{r.topic("a").ID, 5, 0}}) == nil {
			r.Error("moved the start of a partition that does not exist")
		}
	}, kfake.SeedTopics(2, "a"))
}

func TestPauseKeepsWhatIsKnown(t *testing.T) {
	run(t, func(r *rig) {
		r.produce("a", 0, "x")
		r.mirror("a", true)
		r.expect(time.Second, "a", "1")
		r.change("a", metadata.MirrorPaused)
		time.Sleep(time.Second)
		before := r.received.Load()
		r.produce("a", 0, "y")
		r.expect(10*time.Second, "a", "1")
		if p := r.progress("a")[0]; p.SourceEnd != 1 || p.BehindMs < 11_000 || r.received.Load() != before {
			r.Errorf("progress %+v, %d bytes received", p, r.received.Load()-before)
		}
		r.change("a", metadata.MirrorCopying)
		r.expect(time.Second, "a", "2")
		if p := r.progress("a")[0]; p.Records != 2 || r.Totals()[0].Records != 2 {
			r.Errorf("progress %+v, totals %v", p, r.Totals())
		}
	}, kfake.SeedTopics(1, "a"))
}

func TestSourceThatIsDown(t *testing.T) {
	run(t, func(r *rig) {
		r.mirror("a", true)
		r.expect(time.Second, "a", "0")
		r.cut(true)
		r.expect(2*time.Minute, "a", "0") // not a missing topic
		if p := r.progress("a")[0]; !strings.Contains(p.Error, "cannot connect") || p.SourceEnd != 0 || p.SourceAgeMs < 120_000 {
			r.Errorf("progress %+v", p)
		}
		r.mu.Lock()
		if lines := strings.Count(r.logged.String(), "\n"); lines != 1 || r.dials > 5*120 {
			r.Errorf("%d dials, log:\n%s", r.dials, &r.logged)
		}
		r.mu.Unlock()
		r.cut(false)
		r.produce("a", 0, "x")
		r.expect(4*time.Second, "a", "1")
		if p := r.progress("a")[0]; p.Error != "" {
			r.Errorf("progress %+v", p)
		}
	}, kfake.SeedTopics(1, "a"))
}

// The source's topics are replaced while it is unreachable. Without a topic id, only the comparison after the reconnect can notice.
func TestHalts(t *testing.T) {
	topics := []string{"recreated", "differs", "shorter", "missing"}
	run(t, func(r *rig) {
		for _, topic := range topics {
			r.produce(topic, 0, "x", "y")
			r.mirror(topic, topic == "recreated")
		}
		time.Sleep(time.Second)
		r.cut(true)
		r.noController.Store(true)
		for _, topic := range topics {
			leader := r.source.LeaderFor(topic, 0)
			if r.must(r.source.DeleteTopic(topic)); topic == "missing" {
				continue
			}
			for r.must(r.source.CreateTopic(topic, 1, nil)); r.source.LeaderFor(topic, 0) != leader; r.must(r.source.CreateTopic(topic, 1, nil)) {
				r.must(r.source.DeleteTopic(topic)) // until it has the same leader in the same epoch
			}
		}
		r.producer = r.client()
		defer r.producer.Close()
		r.produce("recreated", 0, "x", "y", "z")
		r.produce("differs", 0, "x", "other", "z")
		r.cut(false)
		r.expect(10*time.Second, "differs", "2")
		r.noController.Store(false)
		for _, topic := range topics[:3] {
			r.expect(time.Second, topic, "2 "+topic)
		}
		r.expect(40*time.Second, "missing", "2")
		r.expect(15*time.Second, "missing", "2 missing")
		r.change("differs", metadata.MirrorCopying) // resume checks again
		r.expect(3*time.Second, "differs", "2 differs")
	}, kfake.SeedTopics(1, topics...))
}

func TestOtherClusterHalts(t *testing.T) {
	run(t, func(r *rig) {
		r.mirror("a", false)
		r.expect(time.Second, "a", "0")
		r.source.Close()
		r.cut(false)
		other := kfake.MustCluster(kfake.SeedTopics(1, "a"), kfake.Ports(9092, 9093), kfake.ClusterID("other"), kfake.ListenFn(r.network.Listen))
		defer other.Close()
		r.expect(5*time.Second, "a", "0 other-cluster")
	}, kfake.SeedTopics(1, "a"))
}

func TestRefusedPartitionsDoNotHoldUpOthers(t *testing.T) {
	run(t, func(r *rig) {
		for _, topic := range []string{"denied", "full", "sound"} {
			r.must(r.source.MoveTopicPartition(topic, 0, 0))
			r.mirror(topic, true)
		}
		denied := r.source.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "denied", Err: kerr.TopicAuthorizationFailed, Count: -1})
		time.Sleep(time.Second)
		full := r.replicas.Get(r.topic("full").ID, 0).Log()
		full.Hold(true)
		for _, topic := range []string{"denied", "full"} {
			r.produce(topic, 0, "x")
		}
		time.Sleep(10 * time.Second)
		r.produce("sound", 0, "x")
		r.expect(2*lingerLeast, "sound", "1")
		if d, f := r.progress("denied")[0], r.progress("full")[0]; !strings.Contains(d.Error, "denies access") || f.Error == "" || d.End+f.End != 0 {
			r.Errorf("progress %+v and %+v", d, f)
		}
		denied.Remove()
		full.Hold(false)
		r.expect(4*time.Second, "denied", "1")
		r.expect(0, "full", "1")
	}, kfake.SeedTopics(1, "denied", "full", "sound"))
}

func TestSourceThatSendsNothingIsExplained(t *testing.T) {
	for hw, want := range map[int64]string{0: "below the end of the copy", 5: "sends no records from offset 1"} {
		run(t, func(r *rig) {
			r.produce("a", 0, "x")
			r.mirror("a", true)
			r.expect(time.Second, "a", "1")
			r.source.ControlKey(kmsg.Fetch.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
				r.source.KeepControl()
				res := req.ResponseKind().(*kmsg.FetchResponse)
				res.Topics = []kmsg.FetchResponseTopic{{TopicID: r.topic("a").Mirror.SourceID, Partitions: []kmsg.FetchResponseTopicPartition{{HighWatermark: hw}}}}
				return res, nil, true
			})
			r.cut(false)
			r.expect(2*warnAfter, "a", "1")
			if p := r.progress("a")[0]; !strings.Contains(p.Error, want) {
				r.Errorf("progress %+v, want %q", p, want)
			}
		}, kfake.SeedTopics(1, "a"))
	}
}

func TestQuotaOfTheSourceIsExplained(t *testing.T) {
	run(t, func(r *rig) {
		r.produce("a", 0, "x")
		r.mirror("a", true)
		r.expect(time.Second, "a", "1")
		r.source.ControlKey(kmsg.Fetch.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			r.source.KeepControl()
			res := req.ResponseKind().(*kmsg.FetchResponse)
			res.ThrottleMillis = 1000
			return res, nil, true
		})
		r.expect(5*time.Second, "a", "1")
		if p := r.progress("a")[0]; !strings.Contains(p.Error, "quota") {
			r.Errorf("progress %+v", p)
		}
	}, kfake.SeedTopics(1, "a"))
}

func TestBatchesLargerThanAResponse(t *testing.T) {
	run(t, func(r *rig) {
		r.o.MemoryBytes = 1
		for n := range int32(3) {
			r.produce("a", n, "x", strings.Repeat("y", 3*leastResponseBytes), "z")
		}
		r.mirror("a", true)
		r.expect(2*time.Second, "a", "3", "3", "3")
	}, kfake.SeedTopics(3, "a"))
}

func TestCutOverNeedsNoSource(t *testing.T) {
	run(t, func(r *rig) {
		c := r.client(kgo.TransactionalID("t"))
		defer c.Close()
		r.must(c.BeginTransaction())
		r.must(c.ProduceSync(r.Context(), &kgo.Record{Topic: "a", Value: []byte("x")}).FirstErr())
		r.mirror("a", true)
		r.expect(time.Second, "a", "1", "0")
		if p := r.progress("a")[0]; p.OpenTransactions != 1 || p.StableOffset != 0 {
			r.Errorf("progress %+v", p)
		}
		r.cut(true)
		r.noController.Store(true)
		r.change("a", metadata.MirrorClosing)
		r.expect(5*time.Second, "a", "2", "0")
		r.noController.Store(false)
		r.expect(time.Second, "a")
		offset, _, _ := r.topic("a").Partition(0).CutOver()
		if stable := r.replicas.Get(r.topic("a").ID, 0).LastStableOffset(); r.topic("a").ReadOnly() || offset != 2 || stable != 2 {
			r.Errorf("state %s, cut-over offset %d, last stable offset %d", r.topic("a").MirrorState(), offset, stable)
		}
	}, kfake.SeedTopics(2, "a"))
}

func TestProgressOfManyPartitions(t *testing.T) {
	run(t, func(r *rig) {
		r.cut(true)
		r.mirror("a", true)
		r.expect(time.Second, "a", slices.Repeat([]string{"0"}, pageSize+1)...)
		if last := r.progress("a")[pageSize]; last.Partition != pageSize || last.SourceEnd != None || last.BehindMs != None || !last.FirstCopy {
			r.Errorf("progress %+v", last)
		}
	}, kfake.SeedTopics(pageSize+1, "a"))
}

func TestBacklogTakesTurnsAndLeavesRoom(t *testing.T) {
	var wanted []asked
	for n := range int32(103) {
		wanted = append(wanted, asked{ref: source.Ref{Partition: n}, backlog: n < 100})
	}
	var pl planner
	turns := map[int32]int{}
	for range 50 {
		chosen, partitions := pl.plan(wanted, mostResponseBytes)
		backlogBytes := int32(0)
		for i, p := range partitions {
			if turns[p.Partition]++; chosen[i].backlog {
				backlogBytes += p.MaxBytes
			} else if backlogBytes > 0 {
				t.Fatal("a partition that follows comes after a backlog")
			}
		}
		if backlogBytes != mostResponseBytes/4*3 {
			t.Fatalf("the backlog asks for %d bytes", backlogBytes)
		}
	}
	for _, a := range wanted {
		if want := map[bool]int{true: 3, false: 50}[a.backlog]; turns[a.ref.Partition] != want {
			t.Errorf("partition %d had %d turns, want %d", a.ref.Partition, turns[a.ref.Partition], want)
		}
	}
	wanted[7].demand.starved = starvedAfter
	if chosen, _ := pl.plan(wanted, mostResponseBytes); len(chosen) != 1 || chosen[0].ref.Partition != 7 {
		t.Errorf("a starved partition is fetched with %d others", len(chosen)-1)
	}
	if chosen, _ := pl.plan(wanted, mostResponseBytes); len(chosen) == 1 {
		t.Error("a starved partition starves the others")
	}
}

// A broker's loop still has a partition for a moment after its copier has learned the next leader epoch.
func TestOnlyTheSourcesLeaderIsAsked(t *testing.T) {
	run(t, func(r *rig) {
		r.mirror("a", true)
		for leader := range int32(2) {
			r.must(r.source.MoveTopicPartition("a", 0, leader))
			r.expect(2*time.Second, "a", "0")
			for id := range int32(2) {
				b := &broker{id: id}
				b.parts.Store(r.led.Load())
				if fetches, _, _ := b.gather(true); (len(fetches) == 1) != (id == leader) {
					r.Errorf("%d fetches from broker %d, and the leader is %d", len(fetches), id, leader)
				}
			}
		}
	}, kfake.SeedTopics(1, "a"))
}
