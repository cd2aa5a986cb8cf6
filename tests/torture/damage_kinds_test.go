package torture

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/uuid"
)

// topicKind describes a topic of TestDamageStaysInItsPartition that gets flipped bits.
type topicKind struct {
	name                        string
	replicas                    int
	compacted, tiered, mirrored bool
}

// onlyCopy reports whether nobody but one node has the topic's records, so that a discard is allowed.
func (k topicKind) onlyCopy() bool { return k.replicas == 1 && !k.tiered && !k.mirrored }

var topicKinds = []topicKind{
	{name: "replicated", replicas: 3},
	{name: "single", replicas: 1},
	{name: "tiered", replicas: 1, tiered: true},
	{name: "mirrored", replicas: 1, mirrored: true},
	{name: "compacted-3", replicas: 3, compacted: true},
	{name: "compacted-1", replicas: 1, compacted: true},
}

// site is the structure in which a bit flips.
type site string

const (
	inSegment      site = "segment"
	inRecord       site = "WAL record"        // the payload of a batch that was just appended
	inState        site = "WAL state"         // the payload of the log's last State or Reset
	inAnyRecord    site = "WAL history"       // the payload of any record of the log, also an obsolete one
	inFrameHeader  site = "WAL frame header"  // of a record that the log needs
	inCommitHeader site = "WAL commit header" // likewise; the commit may hold records of bystanders
)

// moment is when a bit flips, and what happens before anything reads it.
type moment string

const (
	whileRunning moment = "while running" // reads may still come from memory
	afterStart   moment = "after a start" // reads come from the disk
	beforeStop   moment = "before a stop"
	beforeKill   moment = "before a kill"
	afterStop    moment = "after a stop"
	afterKill    moment = "after a kill"
	// beforeRecycling is followed by writes to another topic until the WAL has freed the slot.
	beforeRecycling moment = "before recycling"
)

// flipKind is a kind of fault.
type flipKind struct {
	topic  topicKind
	site   site
	moment moment
}

func (k flipKind) String() string { return fmt.Sprintf("%s, %s, %s", k.topic.name, k.site, k.moment) }

// flipKinds returns the kinds whose names match, in an order that depends only on random. The
// sites take turns, so that a short run has different ones.
func flipKinds(match *regexp.Regexp, random *rand.Rand) (all []flipKind) {
	sites := []site{inSegment, inRecord, inState, inAnyRecord, inFrameHeader, inCommitHeader}
	moments := []moment{whileRunning, afterStart, beforeStop, beforeKill, afterStop, afterKill, beforeRecycling}
	for _, topic := range topicKinds {
		for _, s := range sites {
			for _, m := range moments {
				k := flipKind{topic, s, m}
				pointless := s == inSegment && m == beforeRecycling
				if !pointless && match.MatchString(k.String()) {
					all = append(all, k)
				}
			}
		}
	}
	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	turn, taken := map[flipKind]int{}, map[site]int{}
	for _, k := range all {
		turn[k] = taken[k.site]
		taken[k.site]++
	}
	slices.SortStableFunc(all, func(a, b flipKind) int { return turn[a] - turn[b] })
	return all
}

// spot is the byte in which a bit flips.
type spot struct {
	path     string
	position int64
	what     string    // for the log
	atRisk   span      // the offsets that the flip may cost if there is no other copy
	record   walRecord // unless it is in a segment
}

var (
	errNoSpot = errors.New("the node has nothing of that kind to damage")
	wholeLog  = span{0, math.MaxInt64}
)

// settledBatches lists the batches that a node has only in segments. A start would write those
// above the segment end of the last State again, and so undo a flip.
func settledBatches(n *testcluster.Server, topic uuid.UUID) ([]storedBatch, error) {
	records, err := walRecords(n, topic)
	if err != nil {
		return nil, err
	}
	var end int64
	for _, r := range records {
		if r.kind == kindState || r.kind == kindReset {
			end = r.segmentEnd
		}
	}
	batches, err := storedBatches(n, topic, 0)
	return slices.DeleteFunc(batches, func(b storedBatch) bool { return b.to > end }), err
}

// spotInSegment chooses a byte of a batch, in its header one time in three.
func spotInSegment(n *testcluster.Server, topic uuid.UUID, random *rand.Rand) (spot, error) {
	batches, err := settledBatches(n, topic)
	if err != nil {
		return spot{}, err
	}
	if len(batches) == 0 {
		return spot{}, errNoSpot
	}
	b := batches[random.IntN(len(batches))]
	at := random.Int64N([]int64{headerBytes, b.size, b.size}[random.IntN(3)])
	s := spot{
		path:     b.path,
		position: b.position + at,
		what:     fmt.Sprintf("byte %d of the batch with offsets %d to %d", at, b.from, b.to-1),
		atRisk:   span{b.from, b.to},
	}
	if at < headerBytes { // a wrong length or offset may hide other batches of the segment
		for _, other := range batches {
			if other.path == b.path {
				s.atRisk = span{min(s.atRisk.from, other.from), max(s.atRisk.to, other.to)}
			}
		}
	}
	return s, nil
}

// spotInWAL chooses a byte at a site. The batches from offset fresh on were just appended.
func spotInWAL(n *testcluster.Server, topic uuid.UUID, in site, fresh int64, random *rand.Rand) (spot, error) {
	all, err := walRecords(n, topic)
	if err != nil {
		return spot{}, err
	}
	var batches, state []walRecord
	for _, r := range all {
		if r.kind == kindState || r.kind == kindReset {
			state = []walRecord{r}
		} else if r.holdsBatch() && r.from >= fresh {
			batches = append(batches, r)
		}
	}
	choices := slices.Concat(batches, state)
	switch in {
	case inRecord:
		choices = batches
	case inState:
		choices = state
	case inAnyRecord:
		choices = all
	}
	if len(choices) == 0 {
		return spot{}, errNoSpot
	}
	r := choices[random.IntN(len(choices))]
	s := spot{path: r.path, record: r}
	var at int64
	switch in {
	case inCommitHeader: // one wrong bit in a header can be corrected, so nothing is at risk
		at = random.Int64N(commitHeaderBytes)
		s.position = r.commit + at
	case inFrameHeader:
		at = random.Int64N(frameHeaderBytes)
		s.position = r.position - frameHeaderBytes + at
	default: // one time in three in the bytes that say whose record it is
		at = random.Int64N([]int64{min(r.size, prefixBytes+headerBytes), r.size, r.size}[random.IntN(3)])
		s.position = r.position + at
		s.atRisk = wholeLog
	}
	s.what = fmt.Sprintf("byte %d, for a record of kind %d with %d bytes in commit %d", at, r.kind, r.size, r.sequence)
	if r.holdsBatch() {
		s.what += fmt.Sprintf(" with offsets %d to %d", r.from, r.to-1)
		if s.atRisk == wholeLog {
			s.atRisk = span{r.from, r.to}
		}
	}
	return s, nil
}
