package torture

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/uuid"
)

// This file checks that there is a way out: it does what the status says until the cluster is healthy.

const (
	remedyWithin       = 4 * time.Minute
	scratchRecordBytes = 100_000
	scratchSegment     = 4 << 20
	overflowBytes      = 320 << 20 // min_free_bytes, and room for the load
)

// scratch is a topic with one partition that exists for one fault. Its records may be given up.
type scratch struct {
	name string
	id   uuid.UUID
	end  int64
}

// untilRemedied injects a fault that does not end by itself into a cluster that is whole.
func (r *run) untilRemedied(ctx context.Context, f Fault) (*Outcome, error) {
	if err := r.operator.rest(ctx); err != nil {
		return nil, err
	}
	if _, err := r.awaitWhole(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, remedyWithin)
	defer cancel()
	out := &Outcome{Fault: f, Victims: r.tormentor.victims(ctx, &f)}
	damage := map[Damage]func(context.Context, *Outcome) error{Overflow: r.overflow, Flip: r.flip, FlipSame: r.flipSame}[f.Damage]
	if err := r.tormentor.inject(ctx, out, damage); err != nil {
		return nil, fmt.Errorf("%s: %w", victims(out), err)
	}
	return out, nil
}

// ctl runs chronikctl. Any exit code but 0 is an error.
func (r *run) ctl(ctx context.Context, line string) error {
	_, err := r.cluster.Expect(ctx, 0, line)
	return err
}

// newScratch creates a topic, and writes until each founder has about that many bytes of it in sealed segments.
func (r *run) newScratch(ctx context.Context, bytes int) (*scratch, error) {
	s := &scratch{name: fmt.Sprintf("scratch-%d", r.faults+1)}
	if err := r.ctl(ctx, fmt.Sprintf("topic create %s -p 1 -r 3 -c backup.enable=false -c segment.bytes=%d", s.name, scratchSegment)); err != nil {
		return nil, err
	}
	c := r.load.producer(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer c.Close()
	value := make([]byte, scratchRecordBytes)
	short := func(n *testcluster.Server) bool { return len(n.Segments(s.id, 0)) <= bytes/scratchSegment }
	for slices.ContainsFunc(r.cluster.Nodes, short) {
		records := make([]*kgo.Record, scratchSegment/scratchRecordBytes)
		for i := range records {
			records[i] = &kgo.Record{Topic: s.name, Value: value}
		}
		if err := c.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return nil, fmt.Errorf("write %s: %w", s.name, err)
		}
		ids, err := r.topicIDs(ctx)
		if err != nil {
			return nil, err
		}
		s.id, s.end = ids[s.name], s.end+int64(len(records))
	}
	return s, nil
}

func (r *run) deleteScratch(ctx context.Context, s *scratch) error {
	ids, err := r.topicIDs(ctx)
	if _, exists := ids[s.name]; err != nil || !exists { // a remedy has deleted it
		return err
	}
	return r.ctl(ctx, "topic delete "+s.name+" --now --yes")
}

// overflow leaves the victims no free byte. Only deleting the records of a large topic gives them space.
func (r *run) overflow(ctx context.Context, out *Outcome) (err error) {
	for _, n := range r.cluster.Nodes {
		if err := resize(n.Dir, diskBytes+2*overflowBytes); err != nil {
			return err
		}
	}
	s, err := r.newScratch(ctx, overflowBytes)
	if err != nil {
		return err
	}
	out.Began = time.Now()
	if err := r.tormentor.each(out, func(v int) error { return fill(r.cluster.Nodes[v].Dir) }); err != nil {
		return err
	}
	pause.For(ctx, out.Fault.Hold)
	if err := r.killVictims(out); err != nil {
		return err
	}
	full := func(s *health.Status) bool { return s.Finding(health.NodeDiskFull, int32(out.Victims[0]+1)) != nil }
	if _, err := r.awaitStatus(ctx, "a finding about the full disk", full); err != nil {
		return err
	}
	if err := r.followStatus(ctx, out, s); err != nil {
		return err
	}
	if err := errors.Join(r.awaitAcks(ctx), r.deleteScratch(ctx, s)); err != nil {
		return err
	}
	for _, n := range r.cluster.Nodes {
		err = errors.Join(err, until(ctx, "give a disk its usual size", func(context.Context) error { return unfill(n.Dir) }))
	}
	return err
}

// killVictims kills and restarts the victims, if the fault asks for that.
func (r *run) killVictims(out *Outcome) error {
	if !out.Fault.Killed {
		return nil
	}
	return r.tormentor.each(out, func(v int) error {
		r.cluster.Nodes[v].Kill()
		return r.cluster.Nodes[v].TryRestart()
	})
}

// remedy matches the advice that frees space, gives up damage or copies a mirrored topic again.
var remedy = regexp.MustCompile(`(?m)chronikctl ((?:topic trim TOPIC|topic delete TOPIC|partition discard-damage|mirror recopy) .*?)(?:   |$)`)

// namedRemedies returns the commands of a status that match remedy, each with the flag that confirms it.
func namedRemedies(status *health.Status) (lines []string) {
	for _, f := range status.Findings {
		for _, match := range remedy.FindAllStringSubmatch(f.Next, -1) {
			confirmation := " --yes"
			if strings.Contains(match[1], "discard-damage") {
				confirmation = " --accept-data-loss " + status.ClusterID
			}
			lines = append(lines, match[1]+confirmation)
		}
	}
	return lines
}

// followStatus runs a remedy that the status names, until the cluster is healthy and its replicas are equal. Where the advice leaves the topic
// to the operator, it takes s. The victims of a fault with kills are killed after the first command.
func (r *run) followStatus(ctx context.Context, out *Outcome, s *scratch) error {
	var last, refused error
	for done := false; ctx.Err() == nil; pause.For(ctx, 500*time.Millisecond) {
		status, err := r.awaitStatus(ctx, "any status", func(*health.Status) bool { return true })
		if err != nil {
			return errors.Join(err, last, refused)
		}
		last = errors.New(testcluster.Describe(status))
		if status.State == health.Healthy {
			if last = r.ctl(ctx, "partition verify"); last == nil {
				return nil
			}
		}
		named := namedRemedies(status)
		if len(named) == 0 {
			continue
		}
		line := named[out.Fault.Pick/13%uint64(len(named))]
		line = strings.NewReplacer("TOPIC", s.name, "OFFSET", "end").Replace(line)
		refused = r.ctl(ctx, line)
		r.t.Logf("as the status says: chronikctl %s; error: %v", line, refused)
		if refused == nil && !done {
			done = true
			if err := r.killVictims(out); err != nil {
				return err
			}
		}
	}
	return fmt.Errorf("follow the status: %w", errors.Join(ctx.Err(), last, refused))
}
