package ctl

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
)

// fakeMirrors answers the requests about mirrors, and records those that change something.
type fakeMirrors struct {
	mu      sync.Mutex // guards the fields below
	mirrors []chronikapi.MirrorStatus
	changes []string
	// states are the next answers to requests for a cut-over; "busy" is a change of the controller.
	states []string
	asked  func()
}

func mirrorTopic(name, state string, lag, behindMs int64) chronikapi.MirrorTopic {
	return chronikapi.MirrorTopic{Topic: name, ID: [16]byte{7}, State: state, PartitionCount: 1, CutOverMs: -1, SourceGrown: -1,
		Progress: chronikapi.MirrorProgress{Lag: lag, BehindMs: behindMs, AgeMs: 100, BytesPerSecond: 41 << 20, LeftMs: 3000}}
}

func soundMirror(name string, topics ...chronikapi.MirrorTopic) chronikapi.MirrorStatus {
	return chronikapi.MirrorStatus{Name: name, Bootstrap: []string{name + ":9092"}, StartAt: chronikapi.MirrorFromEarliest, ACLs: true, CopiesACLs: true,
		Source: chronikapi.SourceReachable, RoundAgeMs: 2000, Topics: topics, Progress: topics[0].Progress}
}

func troubledMirror() chronikapi.MirrorStatus {
	audit, moved, stuck := mirrorTopic("audit", "halted", -1, 3*3600_000), mirrorTopic("moved", "promoted", -1, -1), mirrorTopic("stuck", "closing", -1, -1)
	audit.Halted, audit.Unverified, audit.Ignored = 1, 1, 1
	audit.Partitions = []chronikapi.MirrorPartition{{Partition: 2, State: "halted", HaltCode: "differs", HaltText: "the source differs\n\x1b[2J", HaltOffset: 88120, CutOverOffset: -1}}
	moved.SourceGrown, stuck.CutOverMs = 17, testNow.Add(-2*time.Minute).UnixMilli()
	m := soundMirror("kafka1", mirrorTopic("orders", "following", 120, 200), audit, mirrorTopic("clicks", "following", 9_000_000, 600_000), moved, stuck)
	m.RoundAgeMs, m.SettingsAgeMs, m.SettingsError = 400_000, 400_000, "access to the ACLs is denied"
	m.Groups = []chronikapi.MirrorGroup{{Group: "billing", State: "equal"}, {Group: "shop", State: "committed here"}}
	m.GroupCount, m.EqualGroups, m.Excluded, m.ACLDifferences = 2, 1, []string{"old"}, []string{"only here: allow User:anna read on topic a"}
	m.Skipped = []chronikapi.MirrorSkip{{Topic: "orders", Setting: "x.y", Reason: "no such setting"}, {Topic: "audit", Setting: "x.y", Reason: "no such setting"}}
	return m
}

func (f *fakeMirrors) answer(request kmsg.Request) kmsg.Response {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch req := request.(type) {
	case *chronikapi.DescribeMirrorsRequest:
		return &chronikapi.DescribeMirrorsResponse{Mirrors: f.mirrors}
	case *chronikapi.CreateMirrorRequest:
		f.changes = append(f.changes, fmt.Sprintf("create %s %v %v %d", req.Name, req.Bootstrap, req.Topics, req.StartAt))
		if req.Name == "taken" {
			return &chronikapi.CreateMirrorResponse{Topics: -1, Obstacles: []string{"topic orders exists here", "node 2 cannot reach kafka1:9092"}}
		}
		return &chronikapi.CreateMirrorResponse{Created: !req.ValidateOnly, Topics: 42, Bytes: 1843 << 30, Groups: 17, ACLs: 63, DiskPercent: 61, Users: []string{"billing", "shop"}}
	case *chronikapi.DescribeTrashRequest:
		return &chronikapi.DescribeTrashResponse{Forecast: len(req.Deleting) > 0}
	case *chronikapi.ChangeMirrorRequest:
		resp := &chronikapi.ChangeMirrorResponse{Topics: []chronikapi.MirrorTopicName{{Topic: "orders", ID: [16]byte{7}}}, Committed: []chronikapi.MirrorGroupTopic{{Group: "shop", Topic: "orders"}}}
		resp.Accepted = []string{"offsets that the source has got in moved since the cut-over: 17"}
		if !req.ValidateOnly {
			f.changes = append(f.changes, fmt.Sprintf("%s %s %v %t %q", req.Action, req.Mirror, slices.Equal(req.Topics, resp.Topics), req.Force, chronikapi.ReasonOf(req)))
		}
		return resp
	case *chronikapi.CutOverMirrorRequest:
		return f.cutOver(req)
	}
	return request.ResponseKind()
}

func (f *fakeMirrors) cutOver(req *chronikapi.CutOverMirrorRequest) kmsg.Response {
	resp := &chronikapi.CutOverMirrorResponse{Mirror: req.Mirror, State: chronikapi.CutOverPlanned, Warnings: []string{"group billing has members on the source"},
		Topics: []chronikapi.CutOverTopic{{Topic: "orders", State: "following", Lag: 120, AgeMs: 42_000, OpenTransactions: 2}}}
	if req.ValidateOnly {
		return resp
	}
	f.changes = append(f.changes, fmt.Sprintf("failover=%t abandon=%t", req.Failover, req.Abandon))
	if resp.State = f.states[0]; len(f.states) > 1 {
		f.states = f.states[1:]
	}
	if f.asked != nil {
		f.asked()
	}
	resp.Topics[0] = chronikapi.CutOverTopic{Topic: "orders", State: "following", Lag: -1, AgeMs: -1, OpenTransactions: -1}
	switch resp.State {
	case "busy":
		resp.ErrorCode = kerr.NotController.Code
	case chronikapi.CutOverDone:
		resp.Topics[0].State = map[bool]string{false: "promoted", true: "failed over"}[req.Failover]
	default:
		resp.Obstacles = []string{"orders-0 still grows on the source"}
	}
	return resp
}

// take returns the changes since the last call.
func (f *fakeMirrors) take() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	changes := f.changes
	f.changes = nil
	return changes
}

func (f *fakeMirrors) set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// transcript runs commands, and returns their output with what they have changed.
func (f *fakeMirrors) transcript(t *testing.T, sh shell, lines ...string) string {
	t.Helper()
	var b strings.Builder
	for _, line := range lines {
		r := sh.run(t, strings.Fields(line)...)
		fmt.Fprintf(&b, "$ chronikctl %s\n%s%s[exit code %d, changes %q]\n\n", line, r.err, r.out, r.code, f.take())
	}
	return b.String()
}

func TestMirrorAcceptTakesOnlyWhatItHasShown(t *testing.T) {
	for later, wantCode := range map[string]int{"offsets that the source has got in moved since the cut-over: 180": 0, "only here: allow User:eve read on topic orders": 1} {
		f, asked := &fakeMirrors{mirrors: []chronikapi.MirrorStatus{troubledMirror()}}, false
		_, sh := newChronikShell(t, func(req kmsg.Request) kmsg.Response {
			resp := f.answer(req)
			if r, ok := resp.(*chronikapi.ChangeMirrorResponse); ok {
				f.set(func() {
					if asked {
						r.Accepted = []string{later}
					}
					asked = true
				})
			}
			return resp
		})
		r := sh.run(t, "mirror", "accept", "--yes")
		if changes := f.take(); int(r.code) != wantCode || len(changes) != 1-wantCode || !strings.Contains(r.out+r.err, later) {
			t.Errorf("%s: exit code %d, changes %q\n%s%s", later, r.code, changes, r.err, r.out)
		}
	}
}

func TestMirrorCommandsHaveGoldens(t *testing.T) {
	f := &fakeMirrors{}
	_, sh := newChronikShell(t, f.answer, kfake.SeedTopics(1, "orders"))
	text := f.transcript(t, sh, "mirror status", "mirror pause --all", "mirror create", "mirror create --from kafka1", "mirror create --from [::1]:9 --start-at @-1h --dry-run -o csv",
		"mirror create --from kafka1 --name taken", "mirror create --from kafka1 --start-at 5", "mirror create --from kafka1 --topics=")
	f.set(func() { f.mirrors = []chronikapi.MirrorStatus{troubledMirror()} })
	text += f.transcript(t, sh, "mirror status", "mirror status orders -o csv-plain", "mirror status audit --partitions", "mirror status --groups -o csv", "mirror status orders -o json",
		"mirror status ordres", "mirror status kafka1", "mirror pause orders --dry-run", "mirror pause orders --reason tests", "mirror resume --all", "mirror resume orders --force",
		"mirror resume orders --force --yes", "mirror recopy orders", "mirror recopy orders --yes", "mirror delete kafka1 --dry-run", "mirror delete kafka2", "mirror delete kafka1 --yes")
	f.set(func() {
		m := soundMirror("kafka1", mirrorTopic("orders", "following", 0, 200), mirrorTopic("moved", "promoted", -1, -1))
		m.Topics[0].Lost, m.Topics[1].NotWatched, m.Unchecked = 70, true, []string{"whether moved still gets records on the source: access is denied"}
		m.Skipped, m.SkippedTopics = []chronikapi.MirrorSkip{{Topic: "refunds", Reason: "a topic with this name exists here"}}, []string{"refunds"}
		f.mirrors = []chronikapi.MirrorStatus{m}
	})
	text += f.transcript(t, sh, "mirror status", "mirror accept orders", "mirror accept", "mirror accept --dry-run", "mirror accept --yes")
	f.set(func() {
		down := soundMirror("kafka2", mirrorTopic("users", "unknown", -1, 900_000))
		down.Source, down.SourceError, down.SourceAgeMs = chronikapi.SourceUnreachable, "connection refused", 900_000
		f.mirrors = []chronikapi.MirrorStatus{soundMirror("kafka1", mirrorTopic("orders", "copying", 120, -1)), down}
	})
	text += f.transcript(t, sh, "mirror status", "mirror status --mirror kafka1 -o name", "mirror pause --all", "mirror pause orders users", "mirror pause --all --mirror kafka1")
	ctltest.Golden(t, "mirror", text)

	if r := sh.run(t, "status"); !strings.Contains(r.out, "✗ kafka2: 1 unknown; source unreachable") || !strings.Contains(r.out, "mirror failover --all") {
		t.Errorf("status: %+v", r)
	}
	if r := sh.run(t, "doctor"); r.code != cli.ExitNo || !strings.Contains(r.out, "✗ mirror-source-unreachable") {
		t.Errorf("doctor: %+v", r)
	}
}

func TestCutOverCommandsHaveGoldens(t *testing.T) {
	f := &fakeMirrors{mirrors: []chronikapi.MirrorStatus{soundMirror("kafka1", mirrorTopic("orders", "following", 120, 200))}}
	_, sh := newChronikShell(t, f.answer, kfake.SeedTopics(1, "orders"))
	var text string
	run := func(sh shell, line string, states ...string) {
		f.set(func() { f.states = states })
		text += f.transcript(t, sh, line)
	}
	run(sh, "mirror promote orders --dry-run")
	run(sh, "mirror promote orders", "waiting", "busy", "done")
	run(sh, "mirror promote --all", "gave up")
	run(sh, "mirror failover --all --dry-run")
	run(sh, "mirror failover --all")
	run(shell{addrs: sh.addrs, tty: true, in: "y\n"}, "mirror failover orders")
	run(shell{addrs: sh.addrs, tty: true, in: "kafka1\n"}, "mirror failover orders", "done")
	run(sh, "mirror failover --all --yes -o json", "done")
	for _, state := range []string{"gave up", "closing"} { // the answer to the withdrawal
		ctx, interrupt := context.WithCancel(t.Context())
		f.set(func() { f.asked = func() { interrupt(); time.Sleep(20 * time.Millisecond) } })
		run(shell{addrs: sh.addrs, ctx: ctx}, "mirror promote orders", "busy", state)
		interrupt()
	}
	ctltest.Golden(t, "mirror-cut-over", text)
}

func TestMirrorStatusOfManyTopicsFitsOnAScreen(t *testing.T) {
	var topics []chronikapi.MirrorTopic
	for i := range 1000 {
		topics = append(topics, mirrorTopic(fmt.Sprintf("t%04d", i), "following", int64(i%500), 200))
	}
	topics[700].State = "halted"
	f := &fakeMirrors{mirrors: []chronikapi.MirrorStatus{soundMirror("kafka1", topics...)}}
	_, sh := newChronikShell(t, f.answer)
	lines := strings.Split(sh.run(t, "mirror", "status").out, "\n")
	if len(lines) > 35 || !strings.HasPrefix(lines[3], "t0700") || !strings.HasPrefix(lines[4], "t0499") || !strings.HasPrefix(lines[28], "and 975 following") {
		t.Errorf("%s", strings.Join(lines, "\n"))
	}
	if n := strings.Count(sh.run(t, "mirror", "status", "-o", "wide").out, "\nt0"); n != 1000 {
		t.Errorf("-o wide has %d topics", n)
	}
}
