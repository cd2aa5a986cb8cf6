package mirror

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/fetcher"
	"github.com/chronik-io/chronik/internal/uuid"
)

// groupReadiness judges the groups in one topic.
func (w *world) groupReadiness(topic string) readiness {
	var r readiness
	var obstacles sentences
	status := w.r.Status()
	(&watch{d: New(Options{}), rounds: w.r}).judgeGroups(time.Now(), map[string]bool{topic: true}, status.Groups, &r, &obstacles)
	r.obstacles, r.stall = obstacles.list(), stallOf(&status.Status)
	return r
}

func TestReadinessNamesLiveGroupsAndStalls(t *testing.T) {
	withWorld(t, func(w *world) {
		wantSentences(t, w.groupReadiness("t").obstacles)
		wantSentences(t, w.groupReadiness("t").groups, `group "g" still has members`)
		w.then(5*time.Second, func() { w.groups["g"], w.ends["u"] = 60, 101 })
		wantSentences(t, w.groupReadiness("t").obstacles, `group "g" has committed new offsets on the source in the last 7s`)
		other := w.groupReadiness("u")
		wantSentences(t, slices.Concat(other.obstacles, other.groups, other.stall))

		time.Sleep(20 * time.Second)
		r := w.groupReadiness("t")
		wantSentences(t, r.obstacles)
		wantSentences(t, r.groups, "last read 21s ago", "had members")
		wantSentences(t, r.stall, "for partition 0 of u, which lags by at least 1 offsets")
		w.then(10*time.Second, func() { w.stable["u"], w.unstable = 101, true })
		r = w.groupReadiness("t")
		wantSentences(t, slices.Concat(r.obstacles, r.stall), "in a transaction that is open")
	})
}

// protecting are the coordinators of a world in which all groups have committed here, if own is not 0.
type protecting struct {
	*world
	own int
}

func (p *protecting) Store(ctx context.Context, r *copied.Request) []copied.Result {
	results := p.world.Store(ctx, r)
	defer p.lock()()
	for i := range results {
		results[i].Own = p.own
	}
	return results
}

func TestProtectedGroupThatAdvancesHasDiverged(t *testing.T) {
	withWorld(t, func(w *world) {
		p := &protecting{world: w}
		w.r.takeTurn(w.Context())
		w.r.o.Offsets = p
		w.r.endTurn()
		for _, step := range []struct {
			what     string
			offset   int64
			own      int
			wait     time.Duration
			diverged bool
		}{
			{"it follows", 60, 0, 10 * time.Second, false},
			{"it has moved early", 60, 1, 10 * time.Second, false},
			{"it advances on the source", 70, 1, 10 * time.Minute, true},
			{"its offsets here are deleted", 70, 0, 10 * time.Second, false},
			{"a drill and a commit between two rounds", 80, 1, 10 * time.Second, true},
			{"it has stopped on the source", 80, 1, divergedFor, false},
		} {
			w.then(step.wait, func() { w.groups["g"], p.own = step.offset, step.own })
			if r := w.groupReadiness("t"); r.diverged["g"] != step.diverged || len(r.groups) != 1+step.own {
				t.Errorf("%s: %+v", step.what, r)
			}
		}
	})
}

func TestPlansNameLiveProducers(t *testing.T) {
	run(t, metadata.MirrorVersion, func(r *rig) {
		at := func(end int64) {
			r.reports(func(p *fetcher.Progress) { p.End, p.HighWatermark, p.SourceEnd, p.SourceAgeMs = end, end, end, 0 })
		}
		plan := func(failover bool) *chronikapi.CutOverMirrorResponse {
			return must(r.CutOver(r.t.Context(), &chronikapi.CutOverMirrorRequest{Mirror: "m", Failover: failover, ValidateOnly: true}))
		}
		at(5)
		r.mirror("a")
		wantSentences(t, plan(false).Obstacles, "a has not been watched for long enough")
		at(6)
		const live = "topic a has got records on the source"
		wantSentences(t, plan(false).Obstacles, live)
		named := func() bool {
			return slices.ContainsFunc(plan(true).Warnings, func(s string) bool { return strings.Contains(s, live) })
		}
		r.want("a failover names them", named(), true)
		time.Sleep(quietTime)
		r.want("and no longer when they have stopped", named(), false)
		r.want("it has been watched for long enough", strings.Contains(strings.Join(plan(true).Warnings, "\n"), "watched"), false)
	})
}

func topicACL(kind metadata.PatternType, name, principal string, permission metadata.Permission) *metadata.ACLsChanged {
	return &metadata.ACLsChanged{ACLPattern: metadata.ACLPattern{Resource: metadata.ACLTopic, Type: kind, Name: name},
		Add: []metadata.ACLEntry{{Principal: principal, Host: "*", Operation: metadata.OpWrite, Permission: permission}}}
}

func TestClientsThatWouldBeRefusedAreNamed(t *testing.T) {
	run(t, metadata.MirrorVersion, func(r *rig) {
		r.o.OpenWithoutACL = func() bool { return false }
		w := must(r.watchOf(r.mirror("closed", "locked", "open")))
		w.observe(func(o *observations) { o.users.names = []string{"shipping", "ANONYMOUS"} })
		must(r.Propose(r.t.Context(), func(*metadata.Image) ([]metadata.Event, error) {
			return []metadata.Event{topicACL(metadata.PatternPrefixed, "lock", "User:*", metadata.PermissionDeny),
				topicACL(metadata.PatternLiteral, "locked", "User:a", metadata.PermissionAllow), topicACL(metadata.PatternLiteral, "open", "User:a", metadata.PermissionAllow)}, nil
		}))
		want := []string{"out of locked; to lift it: chronikctl acl delete '*' write 'topic/lock*'", "allows access to closed,", "no password here: shipping"}
		wantSentences(t, r.status().Warnings, want...)
		resp := must(r.CutOver(r.t.Context(), &chronikapi.CutOverMirrorRequest{Mirror: "m", Attempt: uuid.New()}))
		wantSentences(t, resp.Warnings, want...)
		r.want("locked", []bool{resp.Topics[0].Locked, resp.Topics[1].Locked, resp.Topics[2].Locked}, "[false true false]")
	})
}

func TestCreateWarnsOfTopicsThatAreClosedHere(t *testing.T) {
	r := newCheckRig(t)
	r.checkers[0].o.EnforcesACLs = func() bool { return true }
	fake, _, _ := startSource(t, []kfake.Opt{kfake.User("PLAIN", "shop", "secret", allow(kmsg.ACLResourceTypeTopic, "orders", kmsg.ACLOperationRead))},
		kfake.SeedTopics(1, "orders", "open"))
	for node := range 3 {
		r.login(node+1, fake.ListenAddrs()[0], "admin")
	}
	wantSentences(t, r.check(metadata.Mirror{ACLs: true}).Warnings, "no ACL here allows access to open,")
}

func TestCreateRefusesKafka2(t *testing.T) {
	fake, _, _ := startSource(t, nil, kfake.MaxVersions(kversion.V2_8_0()), kfake.SeedTopics(1, "orders"))
	wantSentences(t, newCheckRig(t).check(metadata.Mirror{Bootstrap: fake.ListenAddrs()}).Obstacles, "Kafka 3.0 or later")
}

func TestAdviceForCompactedTopicsOmitsTheStart(t *testing.T) {
	fake, cl, admin := startSource(t, nil, kfake.SeedTopics(1, "plain"))
	must(admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": kmsg.StringPtr("compact")}, "keys"))
	write(t, cl, "plain", 0, 200_000)
	write(t, cl, "keys", 0, 200_000)
	wantSentences(t, newCheckRig(t).check(metadata.Mirror{Bootstrap: fake.ListenAddrs()}).Obstacles,
		"keys; they are compacted", "plain; leave them out with --topics '!NAME', or begin later with --start-at")
}

func TestAcceptedGapsAreStillMissing(t *testing.T) {
	topic := &metadata.Topic{Partitions: []*metadata.Partition{{}}, Mirror: &metadata.TopicMirror{}}
	s := &survey{}
	if got := s.missing(nil, topic); got != none {
		t.Errorf("a complete topic lacks %d", got)
	}
	topic.Mirror.Growth.Offsets, topic.Mirror.Growth.Accepted = 3, 3
	s.partitions = map[partitionKey]known{{}: {Progress: fetcher.Progress{Lost: 4}}}
	if got := s.missing(nil, topic); got != 7 {
		t.Errorf("it lacks %d, want 7", got)
	}
}
