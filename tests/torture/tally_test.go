package torture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// This file checks what consumers of committed records find of the transactions of transfer_test.go: each input record exactly once in each copy,
// all of a transaction or nothing, and nothing of a transaction that was aborted.

// transferredWithin is the time until everything is copied and visible at rest. Killed instances delay it until their session or transaction
// times out.
const transferredWithin = time.Minute

// outcome is what an instance knows about the end of a transaction.
type outcome int

const (
	withheld         outcome = iota // no commit was requested, so it must not be committed
	unknown                         // a commit was requested and not answered
	committedOutcome                // the commit was answered
	abortedOutcome                  // the abort was answered
)

// transfers is what the application has done.
type transfers struct {
	watchers [2]*tally // consumers that read during the whole run

	mu       sync.Mutex // guards the rest
	sent     int        // input records; their values are the numbers below
	outcomes map[string]outcome
	errors   map[string]int // that ended an instance
}

func newTransfers() *transfers {
	return &transfers{watchers: [2]*tally{newTally(), newTally()}, outcomes: map[string]outcome{}, errors: map[string]int{}}
}

func (x *transfers) next() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.sent++
	return x.sent - 1
}

func (x *transfers) begin(name string) { x.end(name, withheld) }

func (x *transfers) end(name string, o outcome) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.outcomes[name] = o
}

func (x *transfers) fail(err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.errors[err.Error()]++
}

// tally counts the copies that one consumer of committed records has received.
type tally struct {
	mu      sync.Mutex        // guards the rest
	copies  [2]map[int]string // transactions, by input record
	last    map[[2]int32]int  // last number, by partition and copy
	next    map[int32]int64   // offsets
	found   map[string]int    // copies, by transaction
	size    map[string]int    // the same, as each transaction has counted them
	strange []string          // violations found so far
}

func newTally() *tally {
	return &tally{copies: [2]map[int]string{{}, {}}, last: map[[2]int32]int{}, next: map[int32]int64{}, found: map[string]int{}, size: map[string]int{}}
}

func (x *tally) add(r *kgo.Record) {
	x.mu.Lock()
	defer x.mu.Unlock()
	fail := func(format string, args ...any) {
		x.strange = append(x.strange, fmt.Sprintf("%s-%d@%d at %s: ", r.Topic, r.Partition, r.Offset, time.Now().Format(time.TimeOnly))+fmt.Sprintf(format, args...))
	}
	if r.Offset < x.next[r.Partition] {
		fail("received after offset %d", x.next[r.Partition]-1)
	}
	x.next[r.Partition] = r.Offset + 1
	if r.Attrs.IsControl() {
		return
	}
	header := map[string]string{}
	for _, h := range r.Headers {
		header[h.Key] = string(h.Value)
	}
	n, err1 := strconv.Atoi(string(r.Value))
	size, err2 := strconv.Atoi(header[headerSize])
	i, err3 := strconv.Atoi(header[headerCopy])
	if err := errors.Join(err1, err2, err3); err != nil {
		fail("%v", err)
		return
	}
	name := header[headerTransaction]
	if before, twice := x.copies[i][n]; twice {
		fail("record %d is copied by transaction %s and by %s", n, before, name)
	}
	x.copies[i][n] = name
	key := [2]int32{r.Partition, int32(i)}
	if last, ok := x.last[key]; ok && n <= last {
		fail("record %d follows record %d", n, last)
	}
	x.last[key] = n
	x.found[name]++
	x.size[name] = size
}

// received returns the offset after the last record received from a partition.
func (x *tally) received(partition int32) int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.next[partition]
}

// missing returns how many copies of the first n input records were not received.
func (x *tally) missing(n int) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return 2*n - len(x.copies[0]) - len(x.copies[1])
}

// check returns what is wrong now that everything must have been received.
func (x *tally) check(sent int, outcomes map[string]outcome) (wrong []string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	wrong, x.strange = x.strange, nil
	for i := range x.copies {
		for n := range sent {
			if _, ok := x.copies[i][n]; !ok {
				wrong = append(wrong, fmt.Sprintf("copy %d of record %d is missing", i, n))
			}
		}
	}
	for name, found := range x.found {
		if found != x.size[name] {
			wrong = append(wrong, fmt.Sprintf("transaction %s: %d of %d records", name, found, x.size[name]))
		}
		if o := outcomes[name]; o == withheld || o == abortedOutcome {
			wrong = append(wrong, fmt.Sprintf("transaction %s was not committed (%d); %d of its records are visible", name, o, found))
		}
	}
	for name, o := range outcomes {
		if o == committedOutcome && x.found[name] == 0 {
			wrong = append(wrong, fmt.Sprintf("transaction %s was committed, and none of its records is visible", name))
		}
	}
	return wrong
}

// watch reads committed records until ctx ends.
func (l *load) watch(ctx context.Context, x *tally, o ...kgo.Opt) {
	starts := map[int32]kgo.Offset{}
	for p := range int32(transferPartitions) {
		starts[p] = kgo.NewOffset().AtStart()
	}
	c := l.client(append(o, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{transferOutput: starts}), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.KeepRetryableFetchErrors(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	defer c.Close()
	for ctx.Err() == nil {
		fetches := c.PollFetches(ctx)
		for _, e := range fetches.Errors() {
			// The library does not note the leader epoch of aborted records. When it asks the next leader about the last epoch that it knows, it
			// may take these records for lost, and read them again.
			lost := (*kgo.ErrDataLoss)(nil)
			if errors.As(e.Err, &lost) && lost.ResetTo < x.received(e.Partition) || errors.Is(e.Err, kerr.OffsetOutOfRange) || l.diskFailed(e.Err) {
				l.t.Errorf("consumer of committed records of %s-%d: %v", e.Topic, e.Partition, e.Err)
			}
		}
		fetches.EachRecord(x.add)
	}
}

// checkTransfers waits until everything is copied, and checks it. It returns the output topic's records, aborted ones and markers included.
func (r *run) checkTransfers(ctx context.Context) []*kgo.Record {
	t, l := r.t, r.load
	t.Helper()
	x := l.transfers
	x.mu.Lock()
	sent := x.sent
	x.mu.Unlock()
	for i, w := range x.watchers {
		if !poll.Reached(ctx, transferredWithin, func() bool { return w.missing(sent) <= 0 }) {
			t.Fatalf("%d copies of %d records do not reach consumer %d of committed records; %s\n%s", w.missing(sent), sent, i, r.stable(l.ctx), r.state())
		}
	}
	later := newTally()
	seed := r.cluster.Nodes[r.settled%3].Kafka
	committed, err := testcluster.ReadAll(ctx, seed, transferOutput, transferPartitions, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.Rack(rackOf(r.settled%3)))
	if err != nil {
		t.Fatalf("read committed records at rest: %v; %s\n%s", err, r.stable(l.ctx), r.state())
	}
	for _, record := range committed {
		later.add(record)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for i, w := range append(slices.Clone(x.watchers[:]), later) {
		wrong := w.check(sent, x.outcomes)
		for _, what := range wrong[:min(len(wrong), 10)] {
			t.Errorf("consumer %d of committed records: %s", i, what)
		}
	}
	r.checkOffsets(ctx)
	return committed
}

// checkOffsets compares the offsets that the transactions have committed with the ends of the input.
func (r *run) checkOffsets(ctx context.Context) {
	admin := kadm.NewClient(r.load.client())
	ends, err := admin.ListEndOffsets(ctx, transferInput)
	if err != nil {
		r.t.Fatal(err)
	}
	offsets, err := admin.FetchOffsets(ctx, transferGroup)
	if err != nil {
		r.t.Fatal(err)
	}
	ends.Each(func(end kadm.ListedOffset) {
		if at, _ := offsets.Lookup(transferInput, end.Partition); at.At != end.Offset || at.Err != nil {
			r.t.Errorf("%s has committed offset %d of %s-%d (%v); all records below %d are copied", transferGroup, at.At, transferInput, end.Partition, at.Err, end.Offset)
		}
	})
}

// stable describes where transactions hold up consumers of committed records, and which ones are open.
func (r *run) stable(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	admin := kadm.NewClient(r.load.client())
	var parts []string
	for _, topic := range []string{transferInput, transferOutput, "__consumer_offsets"} {
		stable, err := admin.ListCommittedOffsets(ctx, topic)
		ends, err2 := admin.ListEndOffsets(ctx, topic)
		if err := errors.Join(err, err2); err != nil {
			parts = append(parts, fmt.Sprintf("%s: %v", topic, err))
		}
		stable.Each(func(o kadm.ListedOffset) {
			if end, _ := ends.Lookup(o.Topic, o.Partition); end.Offset != o.Offset || topic == transferInput {
				parts = append(parts, fmt.Sprintf("%s-%d is stable to %d of %d", o.Topic, o.Partition, o.Offset, end.Offset))
			}
		})
	}
	offsets, err := admin.FetchOffsets(ctx, transferGroup)
	parts = append(parts, fmt.Sprintf("offsets of the group (%v)", err))
	offsets.Each(func(o kadm.OffsetResponse) { parts = append(parts, fmt.Sprintf("%d: %d %v", o.Partition, o.At, o.Err)) })
	groups, err := admin.DescribeGroups(ctx, transferGroup)
	parts = append(parts, fmt.Sprintf("group (%v): %s, %d members", err, groups[transferGroup].State, len(groups[transferGroup].Members)))
	open, err := admin.DescribeTransactions(ctx)
	parts = append(parts, fmt.Sprintf("transactions (%v)", err))
	for _, o := range open {
		parts = append(parts, fmt.Sprintf("%+v", o))
	}
	return strings.Join(parts, "; ")
}

// count returns how many transactions ended in a way.
func (x *transfers) count(want outcome) (n int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, o := range x.outcomes {
		if o == want {
			n++
		}
	}
	return n
}

func (x *transfers) report() string {
	return fmt.Sprintf("transactions: %d records copied; %d committed, %d aborted, %d abandoned, %d with an unanswered commit; instances ended by errors: %v",
		x.sent, x.count(committedOutcome), x.count(abortedOutcome), x.count(withheld), x.count(unknown), x.errors)
}
