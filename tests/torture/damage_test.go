package torture

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/health"
)

const (
	healthyWithin = 2 * time.Minute
	// fillerBytes is the size of a record that turns the WAL over. One at a time is not placed.
	fillerBytes = 200_000
	// mustNotice is the number of faults of which the nodes must have noticed at least one.
	mustNotice = 10
)

// TestDamageStaysInItsPartition flips one bit at a time, in segments and in the WAL. After each it
// does what the status says and restarts the node. Only what a discard named may be lost.
func TestDamageStaysInItsPartition(t *testing.T) {
	seed := rounds.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	match, err := regexp.Compile(os.Getenv("CHRONIK_TORTURE_KINDS"))
	if err != nil {
		t.Fatalf("CHRONIK_TORTURE_KINDS: %v", err)
	}
	kinds := flipKinds(match, random)
	if len(kinds) == 0 {
		t.Fatal("no kind of fault matches CHRONIK_TORTURE_KINDS")
	}
	testcluster.Binary(t) // building can take longer than the whole run
	faults, until := budget(t)
	c := newDamageCluster(t, kinds[:min(faults, len(kinds))], random)
	began := time.Now()
	results := map[string]int{}
	done, lost := 0, 0
	for ; done < faults && time.Now().Before(until); done++ {
		kind := kinds[done%len(kinds)]
		f := &flipFault{
			flipKind: kind, c: c, subject: c.subjects[kind.topic.name],
			random: rand.New(rand.NewPCG(seed, uint64(done+1))),
		}
		t.Logf("fault %d: %v", done+1, kind)
		faultBegan := time.Now()
		if err := f.run(t.Context()); err != nil {
			status, _ := c.Ctl(t.Context(), "status")
			t.Fatalf("CHRONIK_SEED=%d, fault %d (%v) on node %d: %v\nflipped: %s\nlogs: %s\n%s",
				seed, done+1, kind, f.node+1, err, f.flipped, c.dir, status)
		}
		t.Logf("  %s; records lost: %d; took %v", f.result(), f.lost, time.Since(faultBegan).Round(time.Millisecond))
		results[f.result()]++
		lost += f.lost
	}
	for _, result := range slices.Sorted(maps.Keys(results)) {
		t.Logf("%3d x %s", results[result], result)
	}
	for _, b := range c.bystanders {
		accepted, _, _ := b.state()
		t.Logf("%s took %d records", b.name, accepted)
	}
	t.Logf("%d faults in %v; discards named %d records, and no other was lost",
		done, time.Since(began).Round(time.Second), lost)
	if done >= mustNotice && results[unnoticed] == done {
		t.Error("no flip was noticed: the run has shown nothing")
	}
}

// flipFault is one flipped bit, and the way out.
type flipFault struct {
	flipKind
	c       *damageCluster
	subject *subject
	random  *rand.Rand

	node    int   // the victim's index
	fresh   int64 // the first offset that was written for this fault
	spot    spot
	flipped string // describes the bit
	logMark string // the end of the victim's log before the flip

	remedy string // the last command that succeeded, without its arguments
	ended  bool   // a remedy had succeeded before the last restart
	lost   int    // records
}

// unnoticed is the result of a flip in bytes that nothing needed any more.
const unnoticed = "not noticed"

var damageLogged = regexp.MustCompile(`(?i)msg="[^"]*(damage|corrupt|correct)`)

func (f *flipFault) result() string {
	log := f.c.Nodes[f.node].Log()
	if _, after, found := strings.Cut(log, f.logMark); found {
		log = after
	}
	switch {
	case f.remedy != "":
		return "ended by " + f.remedy
	case damageLogged.MatchString(log):
		return "repaired by the nodes"
	}
	return unnoticed
}

func (f *flipFault) run(ctx context.Context) error {
	if err := f.prepare(ctx); err != nil {
		return fmt.Errorf("before the flip: %w", err)
	}
	if err := f.inject(ctx); err != nil {
		return err
	}
	if err := f.followStatus(ctx); err != nil {
		return err
	}
	if err := f.restart(ctx); err != nil {
		return err
	}
	if !f.ended && f.remedy != "" { // the start was the first to read the damage
		if err := f.restart(ctx); err != nil {
			return err
		}
	}
	if f.site == inSegment && f.result() == unnoticed {
		if _, err := os.Stat(f.spot.path); !errors.Is(err, fs.ErrNotExist) { // else it was obsolete
			return errors.Join(errors.New("no node has noticed the flip in a segment"), err)
		}
	}
	if err := f.subject.write(ctx, 1, 100); err != nil {
		return err
	}
	return errors.Join(f.c.awaitBystanders(ctx), f.c.checkAllRecords(ctx))
}

// restart restarts the victim of a cluster that is HEALTHY. Damage that a remedy has ended must
// not return.
func (f *flipFault) restart(ctx context.Context) error {
	f.ended = f.remedy != ""
	err := f.c.restart(ctx, f.node, f.random.IntN(2) == 0)
	if err == nil {
		err = f.followStatus(ctx)
	}
	if err != nil {
		return fmt.Errorf("restart after the status was HEALTHY: %w", err)
	}
	return nil
}

// prepare chooses the victim, and writes what is to be damaged.
func (f *flipFault) prepare(ctx context.Context) error {
	c, s := f.c, f.subject
	at, err := c.find(ctx, s.name)
	if err != nil {
		return err
	}
	f.node = f.random.IntN(len(c.Nodes))
	if s.replicas == 1 {
		f.node = int(at.leader) - 1
		if at, err = c.pin(ctx, s.name, f.node); err != nil { // a recopy has the default number of replicas
			return err
		}
	}
	if f.site == inSegment {
		if err := f.fillSegments(ctx, at); err != nil {
			return err
		}
	}
	f.fresh = s.history.acked()
	for range 4 {
		if err := s.write(ctx, 5, 300); err != nil {
			return err
		}
		if err := c.checkRecords(ctx, s.name, s.history); err != nil { // waits for the mirror
			return err
		}
	}
	if s.tiered { // so that the store has every record
		if err := c.ctl(ctx, "backup now"); err != nil {
			return err
		}
	}
	// The victim gets all records, and then a later commit.
	return errors.Join(f.followStatus(ctx), c.bystanders[f.node].awaitAccepted(ctx))
}

// fillSegments writes until the victim has several batches in at least two segments. Large batches
// get there at once, because they are placed, or because the cleaner seals them.
func (f *flipFault) fillSegments(ctx context.Context, at located) error {
	const valueBytes, leastBatches, maxRounds = 16 << 10, 6, 64
	for range maxRounds {
		var batches []storedBatch
		var err error
		enough := poll.Reached(ctx, 300*time.Millisecond, func() bool {
			batches, err = settledBatches(f.c.Nodes[f.node], at.id)
			return len(batches) >= leastBatches && batches[0].path != batches[len(batches)-1].path
		})
		if enough || err != nil {
			return err
		}
		if err := f.subject.write(ctx, smallSegment/valueBytes, valueBytes); err != nil {
			return err
		}
	}
	return fmt.Errorf("node %d writes no segments of %s", f.node+1, at.name)
}

// inject flips the bit at its moment. Afterwards the victim runs.
func (f *flipFault) inject(ctx context.Context) error {
	c := f.c
	at, err := c.find(ctx, f.subject.name)
	if err != nil {
		return err
	}
	switch f.moment {
	case afterStart:
		err = c.restart(ctx, f.node, false)
	case afterStop, afterKill:
		err = c.stop(f.node, f.moment == afterKill)
	}
	if err != nil {
		return fmt.Errorf("before the flip: %w", err)
	}
	if err := f.flip(ctx, at); err != nil {
		return fmt.Errorf("flip a bit: %w", err)
	}
	switch f.moment {
	case afterStop, afterKill:
		return c.start(ctx, f.node)
	case beforeStop, beforeKill:
		return c.restart(ctx, f.node, f.moment == beforeKill)
	case beforeRecycling:
		return f.turnOver(ctx)
	}
	return nil
}

func (f *flipFault) flip(ctx context.Context, at located) error {
	n := f.c.Nodes[f.node]
	log := n.Log()
	f.logMark = log[max(0, len(log)-200):]
	return poll.Within(ctx, askWithin, func() (err error) {
		if f.site == inSegment {
			f.spot, err = spotInSegment(n, at.id, f.random)
		} else {
			f.spot, err = spotInWAL(n, at.id, f.site, f.fresh, f.random)
		}
		if err != nil {
			return err
		}
		bit := f.random.IntN(8)
		if err := testcluster.FlipNthBit(f.spot.path, f.spot.position, bit); err != nil {
			return poll.FinalIf(err, !errors.Is(err, fs.ErrNotExist)) // else the cleaner has replaced it
		}
		f.flipped = fmt.Sprintf("bit %d of %s, at %d of %s, at %s", bit, f.spot.what, f.spot.position,
			f.spot.path, time.Now().UTC().Format("15:04:05.000"))
		f.c.t.Logf("  flipped %s", f.flipped)
		return nil
	})
}

// turnOver writes to another topic on the victim until its WAL has recycled the damaged slot. No
// record may be refused, although nobody has run a remedy yet.
func (f *flipFault) turnOver(ctx context.Context) error {
	c := f.c
	filler, err := c.createOn(ctx, "filler", f.node)
	if err != nil {
		return err
	}
	record := &kgo.Record{Value: make([]byte, fillerBytes)}
	send := func() error { return produceOnce(ctx, c.client, filler, record) }
	if err := poll.Within(ctx, acceptWithin, send); err != nil { // until the node knows that it leads
		return err
	}
	for written := 0; written < 2*smallWALBytes; written += fillerBytes {
		if recycled, err := f.spot.record.recycled(); err != nil {
			return err
		} else if recycled {
			return c.ctl(ctx, "topic delete %s --now --yes", filler.name)
		}
		if err := send(); err != nil {
			return fmt.Errorf("%s, which is intact, refused a record after %d MiB: %w", filler.name, written>>20, err)
		}
	}
	return errors.New("the WAL keeps the damaged slot after twice its size was written")
}

// followStatus runs the commands that the status names. It returns when a consumer can read the
// topic, its replicas are equal, and the status is HEALTHY after both.
func (f *flipFault) followStatus(ctx context.Context) error {
	c, s := f.c, f.subject
	ctx, cancel := context.WithTimeout(ctx, healthyWithin)
	defer cancel()
	var failed error // of the last remedy
	err := poll.Retry(ctx, func() error {
		within, cancel := context.WithTimeout(ctx, 2*askWithin)
		defer cancel()
		_, symptom := consume(within, c.client, s.name, s.history.acked())
		status, err := c.status(ctx)
		if err == nil && symptom == nil && status.State == health.Healthy {
			symptom = c.ctl(ctx, "partition verify %s", s.name)
			status, err = c.status(ctx)
		}
		if err != nil {
			return err
		}
		if named := namedRemedies(status); len(named) > 0 {
			printed, code := c.Ctl(ctx, named[0])
			c.t.Logf("  as the status says: chronikctl %s; exit code %d", named[0], code)
			if code != 0 {
				failed = fmt.Errorf("chronikctl %s: exit code %d:\n%s", named[0], code, printed)
				c.t.Log(printed)
				pause.For(ctx, time.Second)
				return failed
			}
			if err := f.noteRemedy(named[0], printed); err != nil {
				return poll.FinalIf(fmt.Errorf("%w\nadvice: %s\n%s", err, adviceOf(status), printed), true)
			}
			return errors.New("the status named a remedy again")
		}
		if status.State != health.Healthy {
			return errors.Join(errors.New(testcluster.Describe(status)), symptom)
		}
		return symptom
	})
	if err != nil {
		return fmt.Errorf("follow the status: %w", errors.Join(err, failed))
	}
	return nil
}

// adviceOf returns the findings of a status that have a next step, with that step.
func adviceOf(status *health.Status) (text string) {
	for _, f := range status.Findings {
		if f.Next != "" {
			text += fmt.Sprintf("\n  %s\n    %s", f.Text, f.Next)
		}
	}
	return text
}

var (
	discardedRow     = regexp.MustCompile(`(?m)^(\S+) +\d+ +\S+ +discarded +(.*)$`)
	discardedOffsets = regexp.MustCompile(`(\d+) to (\d+)`)
)

// noteRemedy checks that a command has given up no more than the flip may cost, and records what it has.
func (f *flipFault) noteRemedy(line, printed string) error {
	s := f.subject
	words := strings.Fields(line)
	command := strings.Join(words[:2], " ")
	if topic, _, _ := strings.Cut(words[2], ":"); topic != s.name || f.flipped == "" {
		return fmt.Errorf("the status advised %q for a topic without damage", line)
	}
	if f.ended {
		return fmt.Errorf("the status advised %q although the damage had ended", line)
	}
	if command != "partition discard-damage" {
		f.remedy = command
		return nil
	}
	for _, row := range discardedRow.FindAllStringSubmatch(printed, -1) {
		if row[1] != s.name {
			return fmt.Errorf("records of %s, which is intact, were discarded", row[1])
		}
		if !s.onlyCopy() {
			return fmt.Errorf("records of %s were discarded although there is another copy", s.name)
		}
		f.remedy = command
		for _, offsets := range discardedOffsets.FindAllStringSubmatch(row[2], -1) {
			first, errFirst := strconv.ParseInt(offsets[1], 10, 64)
			last, errLast := strconv.ParseInt(offsets[2], 10, 64)
			if err := errors.Join(errFirst, errLast); err != nil {
				return err
			}
			for _, offset := range s.history.discard(span{first, last + 1}) {
				if !f.spot.atRisk.has(offset) {
					return fmt.Errorf("offset %d was discarded, which the flip has not touched", offset)
				}
				f.lost++
			}
		}
	}
	return nil
}
