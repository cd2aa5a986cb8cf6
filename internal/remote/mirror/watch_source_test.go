package mirror

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/uuid"
)

// watchRig is a watch whose checks the test calls. Its source has two brokers, and the copied topics a and b.
type watchRig struct {
	*watch
	t    *testing.T
	ctx  context.Context
	ctrl *controller.Controller
	fake *kfake.Cluster
	adm  *kadm.Client
}

func newWatchRig(t *testing.T, version int32) *watchRig {
	r := &watchRig{t: t, ctx: t.Context(), ctrl: newController(t, &memoryLog{metadata.Empty()}, 1, version)}
	r.fake, _, r.adm = startSource(t, nil, kfake.NumBrokers(2), kfake.SeedTopics(1, "a", "b"))
	pool := source.NewPool(source.Options{})
	t.Cleanup(pool.Close)
	d := New(Options{Controller: r.ctrl.Mirrors, Sources: pool})
	d.Serve()
	m := must(r.ctrl.Mirrors.CreateMirror(r.ctx, metadata.Mirror{Name: "m", Bootstrap: r.fake.ListenAddrs()}, false))
	r.watch = &watch{d: d, id: m.ID, spec: source.SpecOf(m), log: slog.New(slog.DiscardHandler), firstPass: make(chan struct{})}
	close(r.firstPass)
	for _, from := range must(r.client().AllTopics(r.ctx)).Topics {
		must(r.ctrl.Mirrors.CreateMirrorTopics(r.ctx, m.ID, []controller.NewMirrorTopic{{Name: from.Name, SourceID: from.ID, SourceEpochs: []int32{0}}}, false))
	}
	return r
}

func (r *watchRig) topic(name string) *metadata.Topic { return r.ctrl.Image().Topic(name) }

func (r *watchRig) cutOver(name string, kind metadata.CutOverKind, offset int64) {
	id := r.topic(name).ID
	must(0, firstError(r.ctrl.Mirrors.CloseMirrorTopics(r.ctx, []uuid.UUID{id}, kind)))
	must(0, firstError(r.ctrl.Mirrors.CutOverPartitions(r.ctx, 1, []metadata.CutOverReport{{TopicID: id, LeaderEpoch: r.topic(name).Partitions[0].LeaderEpoch, Offset: offset}})))
}

// produce has a client of its own, because a client keeps the id of a topic.
func (r *watchRig) produce(topic string, n int) {
	cl := must(kgo.NewClient(kgo.SeedBrokers(r.fake.ListenAddrs()...), kgo.ProducerLinger(0)))
	defer cl.Close()
	for range n {
		must(0, cl.ProduceSync(r.ctx, &kgo.Record{Topic: topic}).FirstErr())
	}
}

// wantAlarm checks the source, and compares the growth of topic a, whether it is not watched, and the number of failed checks.
func (r *watchRig) wantAlarm(when, want string) {
	r.t.Helper()
	r.checkGrowth(r.ctx)
	out := chronikapi.MirrorStatus{Topics: make([]chronikapi.MirrorTopic, 1)}
	r.addAlarms(&out, r.ctrl.Image().Mirror("m"), []*metadata.Topic{r.topic("a")})
	if got := fmt.Sprint(out.Topics[0].SourceGrown, out.Topics[0].NotWatched, len(out.Unchecked)); got != want {
		r.t.Errorf("%s: got %s %q, want %s", when, got, out.Unchecked, want)
	}
}

// answerMetadata makes a broker, or all for -1, answer with an error for every topic that is asked for by name.
func (r *watchRig) answerMetadata(broker int32, failure *kerr.Error) {
	brokers := must(r.adm.BrokerMetadata(r.ctx))
	r.fake.ControlKey(int16(kmsg.Metadata), func(request kmsg.Request) (kmsg.Response, error, bool) {
		r.fake.KeepControl()
		req := request.(*kmsg.MetadataRequest)
		if len(req.Topics) == 0 || broker >= 0 && r.fake.CurrentNode() != broker {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		resp.ClusterID = &brokers.Cluster
		for _, b := range brokers.Brokers {
			resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: b.NodeID, Host: b.Host, Port: b.Port})
		}
		for _, t := range req.Topics {
			resp.Topics = append(resp.Topics, kmsg.MetadataResponseTopic{Topic: t.Topic, ErrorCode: failure.Code})
		}
		return resp, nil, true
	})
}

func TestGrowthIsWatchedByName(t *testing.T) {
	for kind, version := range map[metadata.CutOverKind]int32{metadata.CutOverPromote: metadata.MirrorVersion, metadata.CutOverFailover: metadata.MirrorAlarmVersion} {
		r := newWatchRig(t, version)
		r.produce("a", 3)
		r.wantAlarm("while it is copied", "-1 false 0")
		r.cutOver("a", kind, 3)
		r.wantAlarm("after the cut-over", "0 false 0")
		r.produce("a", 2)
		r.wantAlarm("with a forgotten producer", "2 false 0")
		must(r.adm.DeleteTopic(r.ctx, "a"))
		r.wantAlarm("after a deletion", "2 false 0")
		must(r.adm.CreateTopic(r.ctx, 2, 1, nil, "a"))
		r.produce("a", 1)
		r.wantAlarm("recreated", "3 false 0")
		must(0, r.recordAlarms(r.ctx, &survey{image: r.ctrl.Image()}, false))
		r.seen = observations{}
		if version < metadata.MirrorAlarmVersion {
			r.wantAlarm("the next controller", "1 false 0")
			continue
		}
		r.wantAlarm("the next controller", "3 false 0")
		g := r.topic("a").Mirror.Growth
		must(0, firstError(r.ctrl.Mirrors.RecordMirrorAlarms(r.ctx, []controller.MirrorAlarm{{TopicID: r.topic("a").ID, Growth: &g}}, true)))
		r.wantAlarm("accepted", "0 false 0")
		r.produce("a", 1)
		r.wantAlarm("more", "1 false 0")
	}
}

func TestFailedChecksAreFindings(t *testing.T) {
	r := newWatchRig(t, metadata.MirrorVersion)
	r.cutOver("a", metadata.CutOverPromote, 0)
	r.answerMetadata(-1, kerr.TopicAuthorizationFailed)
	r.wantAlarm("denied", "-1 true 1")

	r = newWatchRig(t, metadata.MirrorVersion)
	r.cutOver("a", metadata.CutOverPromote, 0)
	r.cutOver("b", metadata.CutOverPromote, 0)
	r.answerMetadata(-1, kerr.UnknownServerError)
	r.wantAlarm("failing", "-1 true 0")
	r.seen.moved[r.topic("a").ID] = movedTopic{since: time.Now().Add(-checkPatience)}
	r.wantAlarm("failing for a minute", "-1 true 1")
	r.fake.Close()
	r.wantAlarm("turned off after the last cut-over", "-1 true 0")
}

func TestOnlyAllBrokersProveADeletion(t *testing.T) {
	r := newWatchRig(t, metadata.MirrorVersion)
	must(r.adm.DeleteTopic(r.ctx, "a"))
	r.answerMetadata(0, kerr.UnknownTopicOrPartition) // it lags, and lacks b too
	for i, want := range []bool{false, true, true} {
		if r.checkDeletions(r.ctx); len(r.seen.lacking) != 1 || r.topic("a").Halted() != want || r.topic("b").Halted() {
			t.Fatalf("check %d: the source lacks %v, a halted: %t", i, r.seen.lacking, r.topic("a").Halted())
		}
	}
	rest, warnings := r.withoutDeleted([]*metadata.Topic{r.topic("a"), r.topic("b")})
	if wantSentences(t, warnings, "mirror failover topic/a"); len(rest) != 1 || rest[0].Name != "b" {
		t.Errorf("a promotion has %d topics", len(rest))
	}
	must(r.adm.CreateTopic(r.ctx, 1, 1, nil, "a"))
	r.checkDeletions(r.ctx)
	if _, warnings := r.withoutDeleted([]*metadata.Topic{r.topic("a")}); len(warnings) > 0 {
		t.Error("a promotion leaves out a topic that the source has again")
	}
}

func TestDoubtProvesNoDeletion(t *testing.T) {
	r := newWatchRig(t, metadata.MirrorVersion)
	must(r.adm.DeleteTopic(r.ctx, "a"))
	for i, outage := range []error{nil, context.DeadlineExceeded, nil} {
		r.seen.sourceErr = outage
		if r.checkDeletions(r.ctx); r.topic("a").Halted() || r.seen.lacking["a"] != (outage == nil) {
			t.Fatalf("check %d: the source lacks %v, a halted: %t", i, r.seen.lacking, r.topic("a").Halted())
		}
	}
	must(r.adm.DeleteTopic(r.ctx, "b"))
	for range 2 {
		if r.checkDeletions(r.ctx); len(r.seen.lacking) > 0 || r.topic("a").Halted() || r.topic("b").Halted() {
			t.Fatalf("a source that knows no topic at all has deleted %v", r.seen.lacking)
		}
	}
}

func TestNamesStayGuardedUntilTheLastCutOver(t *testing.T) {
	r := newWatchRig(t, metadata.MirrorVersion)
	must(r.adm.CreateTopic(r.ctx, 1, 1, nil, "new"))
	r.cutOver("a", metadata.CutOverPromote, 0)
	must(r.ctrl.AutoCreateTopics(r.ctx, []string{"new", "local"}))
	if r.topic("new") != nil || r.topic("local") == nil {
		t.Errorf("created the source's name: %t, another: %t", r.topic("new") != nil, r.topic("local") != nil)
	}
	r.cutOver("b", metadata.CutOverPromote, 0)
	if must(r.ctrl.AutoCreateTopics(r.ctx, []string{"new"})); r.topic("new") == nil {
		t.Error("the guard outlasts the last cut-over")
	}
}

func TestADeletedTopicThatReturnsShowsAsRecreated(t *testing.T) {
	r := newWatchRig(t, metadata.MirrorVersion)
	must(r.adm.DeleteTopic(r.ctx, "a"))
	must(0, r.ctrl.Mirrors.HaltMirrorTopic(r.ctx, r.topic("a").ID, metadata.HaltMissing, "deleted"))
	want := func(code metadata.HaltCode) {
		t.Helper()
		r.checkRecreations(r.ctx)
		topics := []chronikapi.MirrorTopic{{ID: r.topic("a").ID, Partitions: []chronikapi.MirrorPartition{{HaltCode: string(r.topic("a").Partitions[0].Halt().Code)}}}}
		if r.seen.showRecreations(topics); topics[0].Partitions[0].HaltCode != string(code) {
			t.Errorf("got %s, want %s", topics[0].Partitions[0].HaltCode, code)
		}
	}
	want(metadata.HaltMissing)
	must(r.adm.CreateTopic(r.ctx, 1, 1, nil, "a"))
	want(metadata.HaltRecreated)
	must(r.adm.DeleteTopic(r.ctx, "a"))
	want(metadata.HaltMissing)
}
