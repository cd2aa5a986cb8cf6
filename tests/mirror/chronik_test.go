package mirror

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// withACLs turns the authorizer on, and makes the tests' clients super users.
const withACLs = `kafka = { "authorizer.class.name" = "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users" = "User:ANONYMOUS" }` + "\n"

func (s *side) check(what string, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Errorf("%s: %v", what, err)
	}
}

// metric returns a metric of a mirror from the first node that has it.
func (s *side) metric(name, mirror string) string {
	for _, n := range s.nodes {
		_, body, _ := n.Get("/metrics")
		if _, rest, ok := strings.Cut(body, fmt.Sprintf("\nchronik_mirror_%s{mirror=%q} ", name, mirror)); ok {
			value, _, _ := strings.Cut(rest, "\n")
			return value
		}
	}
	return "absent"
}

func (s *side) principalsWithACLs() (all []string) {
	results, err := s.adm.DescribeACLs(s.ctx(), kadm.NewACLs().AnyResource().Allow().AllowHosts().Operations().ResourcePatternType(kadm.ACLPatternAny))
	s.must(err)
	for _, r := range results {
		for _, a := range r.Described {
			all = append(all, a.Principal)
		}
	}
	return all
}

// producerID returns the id of a client that has written.
func (s *side) producerID(cl *kgo.Client) int64 {
	id, _, err := cl.ProducerID(s.ctx())
	s.must(err)
	return id
}

// A migration from the first check to the deletion of the mirror.
func TestMigration(t *testing.T) {
	t.Parallel()
	old, next := startChronik(t, 1, withACLs), startChronik(t, 1, withACLs)
	old.createTopic("orders", 2, "retention.ms=123456789")
	producer := old.client()
	old.must(old.write(producer, "orders", 0, "a", "b"))
	old.must(old.begin("aborts", "orders", 0, "aborted").EndTransaction(old.ctx(), kgo.TryAbort))
	old.await("orders", 0, "0=a", "1=b")
	old.must(old.begin("commits", "orders", 1, "c").EndTransaction(old.ctx(), kgo.TryCommit))
	old.commit("billing", "orders", 0, 1)
	_, err := old.adm.CreateACLs(old.ctx(), kadm.NewACLs().Topics("orders").Allow("User:shop").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral))
	old.must(err)

	create := createRequest("old", old)
	create.ValidateOnly = true
	plan := ask[*chronikapi.CreateMirrorResponse](next, create)
	next.check("the dry run", differ([]any{plan.ErrorMessage, plan.Obstacles, plan.Created, plan.Topics, plan.Partitions, plan.Groups, plan.ACLs, plan.Users},
		[]any{"", []string{}, false, 1, 2, 1, 1, []string{"shop"}}))
	next.check("mirrors after the dry run", differ(len(ask[*chronikapi.DescribeMirrorsResponse](next, &chronikapi.DescribeMirrorsRequest{}).Mirrors), 0))
	create.ValidateOnly = false
	next.createMirror(create)
	next.check("a repeated request is recognized", differ(next.createMirror(create).Repeated, true))

	old.must(old.write(producer, "orders", 0, "d"))
	next.await("orders", 0, "0=a", "1=b", "4=d")
	next.await("orders", 1, "0=c")
	if err := next.write(next.client(kgo.DisableIdempotentWrite()), "orders", 0, "early"); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("a write to a mirror topic: %v", err)
	}
	next.check("the setting", differ(next.setting("orders", "retention.ms"), "123456789"))
	next.eventually("ACLs", func() error { return differ(next.principalsWithACLs(), []string{"User:shop"}) })
	next.awaitStatus("old", "the group is equal", func(m *chronikapi.MirrorStatus) bool { return m.EqualGroups == 1 })
	next.check("the group's offset", differ(next.committed("billing", "orders", 0), 1))
	next.check("metrics", differ([]string{next.metric("lag_records", "old"), next.metric("copied_records_total", "old"), next.metric("source_reachable", "old")},
		[]string{"0", "5", "1"}))

	// The promotion finds what has changed just before it, also a new topic.
	old.commit("billing", "orders", 0, 5)
	old.createTopic("late", 1)
	old.must(old.write(producer, "late", 0, "e"))
	done := next.cutOver(&chronikapi.CutOverMirrorRequest{Mirror: "old"})
	next.must(differ([]any{done.State, done.Obstacles, len(done.Topics)}, []any{chronikapi.CutOverDone, []string{}, 2}))
	next.check("the group's last offset", differ(next.committed("billing", "orders", 0), 5))
	next.await("late", 0, "0=e")

	// The first producer here has the id of the first one there, and begins with the same sequence numbers.
	moved := next.client()
	next.must(next.write(moved, "orders", 0, "f", "g"))
	next.check("producer ids", differ(next.producerID(moved), old.producerID(producer)))
	next.await("orders", 0, "0=a", "1=b", "4=d", "5=f", "6=g")

	old.must(old.write(producer, "late", 0, "forgotten"))
	next.eventually("the alarm", func() error { return differ(next.metric("source_grown_records", "old"), "1") })
	_, err = next.change(&chronikapi.ChangeMirrorRequest{Action: chronikapi.MirrorDelete, Mirror: "old"})
	next.must(err)
	next.check("a metric of a deleted mirror", differ(next.metric("source_reachable", "old"), "absent"))
}

// controller returns the node that is the controller.
func (s *side) controller() *testcluster.Server {
	i := slices.IndexFunc(s.nodes, func(n *testcluster.Server) bool {
		leads, err := n.Metric("chronik_controller")
		return err == nil && leads == 1
	})
	if i < 0 {
		s.t.Fatal("no node is the controller")
	}
	return s.nodes[i]
}

// The source dies with an open transaction, and then the standby's controller. Later the records are mirrored back.
func TestFailoverAndBack(t *testing.T) {
	t.Parallel()
	primary, standby := startChronik(t, 1, ""), startChronik(t, 3, "")
	primary.createTopic("orders", 3)
	for p := range int32(3) {
		primary.must(primary.write(primary.cl, "orders", p, "a"))
		primary.begin(fmt.Sprint("open-", p), "orders", p, "open")
	}
	standby.createMirror(createRequest("primary", primary))
	status := standby.awaitFollowing("primary", 1)
	primary.nodes[0].Kill()
	standby.awaitStatus("primary", "the source is missed", func(m *chronikapi.MirrorStatus) bool {
		return m.Source == chronikapi.SourceUnreachable && m.SourceError != ""
	})
	controller := standby.controller()
	controller.Kill()

	// Only the successor of the killed leader has never seen the source.
	var lost int32
	for _, p := range status.Topics[0].Partitions {
		if standby.nodes[p.Leader-1] == controller {
			lost++
		}
	}
	standby.eventually("the plan", func() error {
		plan := ask[*chronikapi.CutOverMirrorResponse](standby, &chronikapi.CutOverMirrorRequest{Mirror: "primary", Failover: true, ValidateOnly: true})
		if err := responseError(plan.ErrorCode, plan.ErrorMessage); err != nil {
			return err
		}
		p := plan.Topics[0]
		return differ([]any{p.Lag, p.AgeMs > 0, p.OpenTransactions, p.UnknownPartitions}, []any{0, true, 3, lost})
	})
	done := standby.cutOver(&chronikapi.CutOverMirrorRequest{Mirror: "primary", Failover: true})
	standby.must(differ(done.Topics[0].State, chronikapi.MirrorFailedOver))
	for p := range int32(3) {
		standby.must(standby.write(standby.cl, "orders", p, "b"))
		standby.await("orders", p, "0=a", "3=b")
	}

	controller.Restart()
	rebuilt := startChronik(t, 1, "")
	rebuilt.createMirror(createRequest("back", standby))
	rebuilt.must(differ(rebuilt.cutOver(&chronikapi.CutOverMirrorRequest{Mirror: "back"}).State, chronikapi.CutOverDone))
	rebuilt.must(rebuilt.write(rebuilt.cl, "orders", 0, "c"))
	rebuilt.await("orders", 0, "0=a", "3=b", "4=c")
}

// What an operator does about a topic that is to wait, or whose source was recreated.
func TestPauseHaltAndRecopy(t *testing.T) {
	t.Parallel()
	old, next := startChronik(t, 1, ""), startChronik(t, 1, "")
	old.createTopic("orders", 1)
	old.must(old.write(old.cl, "orders", 0, "a"))
	next.createMirror(createRequest("old", old))
	next.await("orders", 0, "0=a")
	act := func(action string, topics ...chronikapi.MirrorTopicName) error {
		_, err := next.change(&chronikapi.ChangeMirrorRequest{Action: action, Mirror: "old", Topics: topics})
		return err
	}
	next.must(act(chronikapi.MirrorPause))
	next.must(act(chronikapi.MirrorPause))
	paused := next.describe("old").Topics[0]
	next.check("a paused topic", differ([]any{paused.State, paused.Progress.Lag}, []any{chronikapi.MirrorPaused, chronikapi.None}))
	if resp := next.cutOver(&chronikapi.CutOverMirrorRequest{Mirror: "old"}); resp.State != chronikapi.CutOverGaveUp || len(resp.Obstacles) == 0 {
		t.Errorf("the promotion of a paused topic: %+v", resp)
	}
	if err := act(chronikapi.MirrorDelete); err == nil {
		t.Error("a mirror with read-only topics was deleted")
	}
	old.must(old.write(old.cl, "orders", 0, "b"))
	next.must(act(chronikapi.MirrorResume))
	next.await("orders", 0, "0=a", "1=b")

	next.must(act(chronikapi.MirrorPause)) // or it may halt as deleted before it is recreated
	_, err := old.adm.DeleteTopic(old.ctx(), "orders")
	old.must(err)
	old.createTopic("orders", 1)
	old.must(old.write(old.client(), "orders", 0, "new"))
	next.must(act(chronikapi.MirrorResume))
	halted := next.awaitStatus("old", "the halt", func(m *chronikapi.MirrorStatus) bool { return m.Topics[0].State == chronikapi.MirrorHalted })
	next.check("the halt", differ([]string{halted.Topics[0].Partitions[0].HaltCode, next.metric("halted_partitions", "old")}, []string{"recreated", "1"}))
	next.commit("early", "orders", 0, 1)
	plan, err := next.change(&chronikapi.ChangeMirrorRequest{Action: chronikapi.MirrorRecopy, Mirror: "old", Topics: []chronikapi.MirrorTopicName{{Topic: "orders"}}, ValidateOnly: true})
	next.must(err)
	next.check("offsets committed here", differ(plan.Committed, []chronikapi.MirrorGroupTopic{{Group: "early", Topic: "orders"}}))
	next.must(act(chronikapi.MirrorRecopy, plan.Topics...))
	id := next.awaitFollowing("old", 1).Topics[0].ID
	next.must(act(chronikapi.MirrorRecopy, plan.Topics...))
	next.check("the topic after a repeated request", differ(next.describe("old").Topics[0].ID, id))
	connect(t, next.seeds).await("orders", 0, "0=new") // a client keeps the id of a topic
}

// A share group's position is copied only by a promotion, and the operator has to know.
func TestShareGroupsAreNamed(t *testing.T) {
	t.Parallel()
	old, next := startChronik(t, 1, ""), startChronik(t, 1, "")
	old.createTopic("jobs", 1)
	old.createTopic("other", 1)
	old.types("chronikctl group seek workers jobs --type share --to start --yes", 0)
	next.createMirror(createRequest("old", old))
	join := kmsg.NewPtrShareGroupHeartbeatRequest()
	join.GroupID, join.MemberID, join.SubscribedTopicNames = "workers", "member", []string{"jobs"}
	old.eventually("join", func() error { return kerr.ErrorForCode(ask[*kmsg.ShareGroupHeartbeatResponse](old, join).ErrorCode) })
	next.awaitStatus("old", "the warning", func(m *chronikapi.MirrorStatus) bool { return strings.Contains(fmt.Sprint(m.Warnings), "share groups") })
	named := func(topic string) bool {
		return strings.Contains(next.types("chronikctl mirror promote --dry-run "+topic, 0), `share group "workers"`)
	}
	next.awaitFollowing("old", 2)
	next.eventually("the dry run names the group", func() error { return differ(named("jobs"), true) })
	next.check("the dry run of another topic names it", differ(named("other"), false))
}

// Sources that cannot be copied are named as obstacles, and leave nothing behind.
func TestObstacles(t *testing.T) {
	t.Parallel()
	old, next := startChronik(t, 1, ""), startChronik(t, 1, "")
	old.createTopic("taken", 1)
	next.createTopic("taken", 1)
	for want, from := range map[string]*side{"taken": old, "this cluster": next, "cannot connect": {seeds: []string{testcluster.FreeAddress(t)}}} {
		resp := ask[*chronikapi.CreateMirrorResponse](next, createRequest("old", from))
		if resp.Created || !strings.Contains(strings.Join(resp.Obstacles, "\n"), want) {
			t.Errorf("no obstacle says %q: %+v", want, resp)
		}
	}
	next.check("mirrors", differ(len(ask[*chronikapi.DescribeMirrorsResponse](next, &chronikapi.DescribeMirrorsRequest{}).Mirrors), 0))
}
