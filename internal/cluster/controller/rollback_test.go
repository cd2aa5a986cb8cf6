package controller

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/stopwatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// recorded returns a controller with one broker and a real log, which has a history.
func recorded(t testing.TB, static map[string]string) (*Controller, *metalog.Log) {
	t.Helper()
	self := metalog.Member{NodeID: 1, DiskID: uuid.UUID{1}}
	mem := vfs.NewMem()
	if err := mem.MkdirAll("/meta", 0o700); err != nil {
		t.Fatal(err)
	}
	log, err := metalog.Open(metalog.Options{FS: mem, Dir: "/meta", Self: self, Boot: 1, SlotBytes: 8 << 20, HistoryBytes: 64 << 20,
		Genesis: metalog.Genesis{ClusterID: "c", MetadataVersion: metadata.LatestVersion, Founders: []metalog.Member{self}, TimestampMs: 1},
		Logger:  slog.New(slog.NewTextHandler(io.Discard, nil)), OnHalt: func(err error) { t.Errorf("halted: %v", err) }})
	if err != nil {
		t.Fatal(err)
	}
	log.Start()
	t.Cleanup(func() { _ = log.Close() })
	log.Claimed(log.Status().Ballot.Term+1, log.SelfBallot())
	c := New(Options{Log: log, History: log, NodeID: 1, Static: static})
	r := Registration{BrokerID: 1, Incarnation: uuid.New(), DiskID: self.DiskID, Endpoints: []metadata.Endpoint{{Listener: metadata.ListenerKafka, Host: "h", Port: 1}}}
	poll.Until(t, 30*time.Second, "the registration", func() error {
		_, err := c.RegisterBroker(t.Context(), r)
		return err
	})
	return c, log
}

func as(ctx context.Context, name string) context.Context {
	return metalog.WithAuthor(ctx, metadata.Author{Principal: "User:" + name, Address: "10.0.0.1"})
}

// alter sets one setting of topics in one request. It returns the offsets before and after.
func alter(t testing.TB, c *Controller, by, name string, value *string, topics ...string) (first, last int64) {
	t.Helper()
	first = c.Image().Offset() + 1
	var all []ResourceChanges
	for _, topic := range topics {
		ch := ConfigChange{Name: name, Value: value}
		if value == nil {
			ch.Op = OpDelete
		}
		all = append(all, ResourceChanges{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: topic}, Changes: []ConfigChange{ch}})
	}
	errs, err := c.IncrementalAlterConfigs(as(t.Context(), by), all, false)
	if err = errors.Join(append(errs, err)...); err != nil {
		t.Fatal(err)
	}
	return first, c.Image().Offset()
}

// rollBack plans a rollback and carries it out as planned.
func rollBack(t testing.TB, c *Controller, r Rollback) *RollbackPlan {
	t.Helper()
	r.ValidateOnly = true
	before := c.Image().Hash()
	plan, err := c.Rollbacks.Rollback(as(t.Context(), "root"), r)
	if err != nil {
		t.Fatal(err)
	}
	if c.Image().Hash() != before {
		t.Fatal("planning has changed the metadata")
	}
	r.ValidateOnly, r.Digest, r.At = false, plan.Digest, plan.At
	done, err := c.Rollbacks.Rollback(as(t.Context(), "root"), r)
	if err != nil {
		t.Fatal(err)
	}
	done.Kept = plan.Kept // with authors
	return done
}

// A script sets a wrong value for 200 topics, and somebody changes another setting in between. One proposal undoes the script's changes and
// nothing else, and can be undone itself (B1, B2).
func TestRollbackOfOneAuthor(t *testing.T) {
	c, log := recorded(t, nil)
	var names []string
	for i := range 200 {
		names = append(names, fmt.Sprintf("t%03d", i))
		mustCreate(t, c, topic(names[i], 1, 1, "retention.ms", "604800000"))
	}
	good := c.Image().Hash()
	first, _ := alter(t, c, "deploy", "retention.ms", str("3600000"), names[:100]...)
	alter(t, c, "anna", "max.message.bytes", str("4194304"), "t005")
	withAnna := c.Image()
	_, last := alter(t, c, "deploy", "retention.ms", str("3600000"), names[100:]...)
	bad := c.Image().Hash()

	began := time.Now()
	done := rollBack(t, c, Rollback{From: first + 3, To: last - 3, By: "User:deploy"}) // the rest of the proposals is included
	took := time.Since(began)
	if done.From != first || done.To != last || len(done.Steps) != 200 || done.Steps[0].Class != metadata.UndoSafe {
		t.Fatalf("%d steps for %d to %d, want 200 for %d to %d; the first is %+v", len(done.Steps), done.From, done.To, first, last, done.Steps[0])
	}
	if len(done.Kept) != 1 || done.Kept[0].Field != "max.message.bytes" || done.Kept[0].By.Principal != "User:anna" {
		t.Errorf("kept: %+v", done.Kept)
	}
	for _, name := range names {
		if v := c.Image().Config(metadata.ResourceTopic, name)["retention.ms"]; v != "604800000" {
			t.Fatalf("%s has retention.ms %s", name, v)
		}
	}
	if len(metadata.Diff(withAnna, c.Image())) != 100 || c.Image().Hash() == good { // withAnna has the wrong values of the first 100
		t.Errorf("the rollback undid more or less than the script's changes")
	}
	entries, _, err := log.ReadEntries(done.First, 1)
	if err != nil || int64(len(entries)) < 200 || done.Last-done.First != 199 {
		t.Fatalf("%d entries from %d to %d, %v", len(entries), done.First, done.Last, err)
	}
	for i, e := range entries[:200] {
		if e.More != (i < 199) {
			t.Fatalf("entry %d of 200 is not in the same proposal as the others", i)
		}
		if by := metadata.EventAuthor(e.Payload); by.Principal != "User:root" || !strings.HasPrefix(by.Reason, fmt.Sprintf("rollback of %d..%d", first, last)) {
			t.Fatalf("entry %d is by %+v", i, by)
		}
	}
	stopwatch.Limit(t, "the rollback", took, 5*time.Second)

	again := rollBack(t, c, Rollback{From: done.First, To: done.First, AllowLoss: true}) // the retention becomes shorter
	if len(again.Steps) != 200 || c.Image().Hash() != bad {
		t.Errorf("the rollback of the rollback had %d steps and did not restore the metadata before it", len(again.Steps))
	}
}

// If somebody changes what a plan concerns, nothing is done, and the answer names who it was (B4). Other changes do not matter.
func TestRollbackOutdated(t *testing.T) {
	c, _ := recorded(t, nil)
	mustCreate(t, c, topic("orders", 1, 1), topic("clicks", 1, 1), topic("logs", 1, 1))
	first, last := alter(t, c, "deploy", "retention.ms", str("3600000"), "orders", "clicks")
	for _, r := range []Rollback{{From: first, To: last}, {From: first, To: -1}} {
		r.ValidateOnly = true
		plan, err := c.Rollbacks.Rollback(t.Context(), r)
		if err != nil || len(plan.Steps) != 2 {
			t.Fatalf("%+v, %v", plan, err)
		}
		alter(t, c, "bob", "segment.ms", str("9000000"), "logs")
		alter(t, c, "bob", "segment.ms", nil, "logs")
		alter(t, c, "anna", "retention.ms", str("7200000"), "clicks")
		before := c.Image()
		r.ValidateOnly, r.Digest, r.At = false, plan.Digest, plan.At
		_, err = c.Rollbacks.Rollback(as(t.Context(), "root"), r)
		expect(t, "outdated plan", err, ErrRollbackOutdated)
		if want := "User:anna from 10.0.0.1 changed retention.ms of topic/clicks"; err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "bob") {
			t.Errorf("the answer is %q, want %q", err, want)
		}
		if d := metadata.Diff(before, c.Image()); len(d) > 0 {
			t.Errorf("the refused rollback changed %v", d)
		}
		alter(t, c, "anna", "retention.ms", str("3600000"), "clicks")
	}
	done := rollBack(t, c, Rollback{From: first, To: last})
	if len(done.Steps) != 2 || len(c.Image().Config(metadata.ResourceTopic, "orders")) > 0 {
		t.Errorf("%+v", done)
	}
}

// Topics that were created go to the trash and deleted ones come back, but only if the user permits the loss. What the cluster refuses is left out.
func TestRollbackOfTopics(t *testing.T) {
	c, _ := recorded(t, nil)
	mustCreate(t, c, topic("orders", 2, 1, "retention.ms", "100"), topic("more", 1, 1))
	before, orders := c.Image().Offset(), c.Image().Topic("orders").ID
	if _, err := c.DeleteTopics(as(t.Context(), "anna"), []TopicRef{{Name: "orders"}}); err != nil {
		t.Fatal(err)
	}
	mustCreate(t, c, topic("orders", 1, 1))
	if _, err := c.CreatePartitions(t.Context(), []NewPartitions{{Topic: "more", Count: 3}}, false); err != nil {
		t.Fatal(err)
	}
	r := Rollback{From: before + 1, To: -1, ValidateOnly: true}
	plan, err := c.Rollbacks.Rollback(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	kinds := func(p *RollbackPlan) (all []metadata.UndoKind) {
		for _, s := range p.Steps {
			all = append(all, s.Kind)
		}
		return all
	}
	if want := []metadata.UndoKind{metadata.UndoDelete, metadata.UndoRestore, metadata.UndoNothing}; !slices.Equal(kinds(plan), want) {
		t.Fatalf("steps %v, want %v", kinds(plan), want)
	}
	r.ValidateOnly, r.Digest, r.At = false, plan.Digest, plan.At
	_, err = c.Rollbacks.Rollback(t.Context(), r)
	expect(t, "without permission", err, ErrRollbackLossy)
	r.AllowLoss = true
	if _, err := c.Rollbacks.Rollback(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	im := c.Image()
	if im.Topic("orders") == nil || im.Topic("orders").ID != orders || im.Config(metadata.ResourceTopic, "orders")["retention.ms"] != "100" || im.TrashSize().Topics != 1 {
		t.Errorf("orders is %+v, the trash has %+v", im.Topic("orders"), im.TrashSize())
	}

	c, _ = recorded(t, map[string]string{"delete.topic.enable": "false"})
	mustCreate(t, c, topic("old", 1, 1))
	before = c.Image().Offset()
	alter(t, c, "anna", "retention.ms", str("3600000"), "old")
	mustCreate(t, c, topic("new", 1, 1))
	done := rollBack(t, c, Rollback{From: before + 1, To: -1})
	if !slices.Equal(kinds(done), []metadata.UndoKind{metadata.UndoNothing, metadata.UndoSetting}) || done.Steps[0].Reason != "Topic deletion is disabled." {
		t.Errorf("%+v", done.Steps)
	}
	if c.Image().Topic("new") == nil || len(c.Image().Config(metadata.ResourceTopic, "old")) > 0 {
		t.Error("the refused step was taken, or the other one was not")
	}
}

// With placement selected, a rollback starts a reassignment to the former replicas (B5).
func TestRollbackOfPlacement(t *testing.T) {
	c, log := recorded(t, nil)
	endpoints := []metadata.Endpoint{{Listener: metadata.ListenerWAL, Host: "h", Port: 2}}
	if _, err := log.Propose(t.Context(), func(*metadata.Image) ([]metadata.Event, error) {
		return []metadata.Event{&metadata.NodeAdded{NodeID: 2, DiskID: uuid.UUID{2}, Endpoints: endpoints, TimestampMs: 1}}, nil
	}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.RegisterBroker(t.Context(), Registration{BrokerID: 2, Incarnation: uuid.New(), DiskID: uuid.UUID{2},
		Endpoints: []metadata.Endpoint{{Listener: metadata.ListenerKafka, Host: "h", Port: 3}}}); err != nil {
		t.Fatal(err)
	}
	n := topic("orders", Default, Default)
	n.Assignment = []Assignment{{0, []int32{1}}}
	mustCreate(t, c, n)
	before := c.Image().Offset()
	errs, err := c.ReassignPartitions(as(t.Context(), "anna"), []Reassignment{{TopicPartition{"orders", 0}, []int32{2}}}, false)
	if err = errors.Join(append(errs, err)...); err != nil {
		t.Fatal(err)
	}
	target := func() []int32 { return c.Image().Topic("orders").Partitions[0].TargetReplicas() }
	if !slices.Equal(target(), []int32{2}) {
		t.Fatalf("the target is %v", target())
	}
	if done := rollBack(t, c, Rollback{From: before + 1, To: -1}); len(done.Steps) > 0 {
		t.Errorf("without placement: %+v", done.Steps)
	}
	if done := rollBack(t, c, Rollback{From: before + 1, To: -1, Only: []string{"placement"}}); len(done.Steps) != 1 || !slices.Equal(target(), []int32{1}) {
		t.Errorf("the target is %v after %+v", target(), done.Steps)
	}
}

// Permissions come back only if the rollback names them, and can be taken away again in the same way.
func TestRollbackOfACLs(t *testing.T) {
	c, _ := recorded(t, nil)
	acls := func() int { return len(slices.Collect(c.Image().ACLs())) }
	var all []metadata.ACL
	for _, topic := range []string{"orders", "clicks"} {
		for _, op := range []metadata.ACLOperation{metadata.OpRead, metadata.OpWrite} {
			all = append(all, metadata.ACL{ACLPattern: metadata.ACLPattern{Resource: metadata.ACLTopic, Type: metadata.PatternLiteral, Name: topic},
				ACLEntry: metadata.ACLEntry{Principal: "User:anna", Host: metadata.Wildcard, Operation: op, Permission: metadata.PermissionAllow}})
		}
	}
	if errs, err := c.CreateACLs(as(t.Context(), "root"), all); errors.Join(append(errs, err)...) != nil {
		t.Fatal(errs, err)
	}
	with, first := c.Image().Hash(), c.Image().Offset()+1
	if _, err := c.DeleteACLs(as(t.Context(), "root"), []metadata.ACLFilter{{}}); err != nil || acls() != 0 {
		t.Fatal(err, acls())
	}
	last := c.Image().Offset()
	if done := rollBack(t, c, Rollback{From: first, To: last}); done.First >= 0 || acls() != 0 {
		t.Errorf("without being named: %+v", done)
	}
	done := rollBack(t, c, Rollback{From: first, To: last, Only: []string{"acls"}})
	if c.Image().Hash() != with {
		t.Errorf("%d patterns have ACLs after %+v", acls(), done)
	}
	if rollBack(t, c, Rollback{From: done.First, To: done.Last, Only: []string{"acl/topic/literal/cl*"}}); acls() != 1 {
		t.Errorf("after the rollback of a part: %d patterns", acls())
	}
}

func TestRollbackRefusals(t *testing.T) {
	c, _ := recorded(t, nil)
	var names []string
	for i := range 90 {
		names = append(names, fmt.Sprintf("t%03d", i))
		mustCreate(t, c, topic(names[i], 1, 1))
	}
	end := c.Image().Offset()
	for name, tt := range map[string]struct {
		r    Rollback
		want error
	}{
		"no such author":  {Rollback{From: 0, To: end, By: "User:nobody"}, ErrInvalidRequest},
		"after the end":   {Rollback{From: end + 1, To: end + 2}, metalog.ErrOffsetOutOfRange},
		"no range":        {Rollback{From: 5, To: 4}, ErrInvalidRequest},
		"no selector":     {Rollback{From: 5, To: -1, Only: []string{"setings"}}, ErrInvalidRequest},
		"nothing to undo": {Rollback{From: end + 1, To: -1}, nil},
	} {
		tt.r.ValidateOnly = true
		plan, err := c.Rollbacks.Rollback(t.Context(), tt.r)
		expect(t, name, err, tt.want)
		if err == nil && len(plan.Steps) > 0 {
			t.Errorf("%s: %+v", name, plan.Steps)
		}
	}

	// 90 values of 100,000 bytes need more than one proposal.
	long := "0:1" + strings.Repeat(",0:1", 25_000)
	for some := range slices.Chunk(names, 30) {
		alter(t, c, "anna", "leader.replication.throttled.replicas", &long, some...)
	}
	first, last := alter(t, c, "anna", "leader.replication.throttled.replicas", nil, names...)
	r := Rollback{From: first, To: last, ValidateOnly: true}
	plan, err := c.Rollbacks.Rollback(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	r.ValidateOnly, r.Digest, r.At = false, plan.Digest, plan.At
	_, err = c.Rollbacks.Rollback(t.Context(), r)
	expect(t, "too large", err, ErrRollbackTooLarge)
	r.Only = []string{"topic/t00*"}
	rollBack(t, c, r)
}

// The default of the controller's node says nothing about a topic that another node leads.
func TestRollbackKnowsNoDefaultIfBrokersDiffer(t *testing.T) {
	w, r := newWorld(t, 2), metadata.Resource{Type: metadata.ResourceTopic, Name: "t"}
	w.commit(&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Name: "2", Set: map[string]string{"log.retention.ms": "1"}})
	for setting, want := range map[string]bool{"retention.ms": false, "retention.bytes": true} {
		if v, known := w.c.settings.inherited(w.log.Image(), r, setting); known != want {
			t.Errorf("%s: %q, %t", setting, v, known)
		}
	}
}

// The brokers' retention is 7 days while log.retention.ms is null, so only less than that loses records.
func TestRollbackKnowsTheDefaultRetentionOfBrokers(t *testing.T) {
	w := newWorld(t, 2)
	for _, name := range []string{"", "2"} {
		r := metadata.Resource{Type: metadata.ResourceBroker, Name: name}
		if v, known := w.c.settings.inherited(w.log.Image(), r, "log.retention.ms"); v != "604800000" || !known {
			t.Errorf("broker %q: %q, %t", name, v, known)
		}
	}
}
