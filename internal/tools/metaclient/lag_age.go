package metaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Why the age of a record is unknown, besides the errors of brokers.
var (
	errAgeTimeout  = errors.New("the time ran out")
	errNoTimestamp = errors.New("the record has no timestamp")
)

// The ranks of searches. If time runs out, each topic has been looked at before any has been looked
// at twice, and the same holds for partitions.
const (
	firstOfTopic = iota
	firstOfPartition
	laterInPartition
)

// ageSearch looks for the first record at or after an offset, for all groups that are at this offset.
type ageSearch struct {
	topicPartition
	from      int64 // grows while the search passes offsets without records
	positions []*GroupPartition
	unread    float64 // the share of the partition that is behind the offset
	rank      int

	done        bool
	found       bool // there is a record
	timestampMs int64
	err         error
}

func (s *ageSearch) fail(err error) {
	s.done = true
	s.err = err
}

func (s *ageSearch) foundAt(timestampMs int64) {
	s.done = true
	s.found = true
	s.timestampMs = timestampMs
}

// ageSearches returns one search for each offset at which a group lags, the most endangered first.
// Retention deletes from the start, so the danger grows with the unread share of a partition.
func ageSearches(groups []Group) []*ageSearch {
	type position struct {
		topicPartition
		offset int64
	}
	var searches []*ageSearch
	known := map[position]*ageSearch{}
	for i := range groups {
		for k := range groups[i].Partitions {
			p := &groups[i].Partitions[k]
			if p.Lag <= 0 {
				continue
			}
			at := position{topicPartition{p.Topic, p.Partition}, p.Next()}
			s := known[at]
			if s == nil {
				s = &ageSearch{topicPartition: at.topicPartition, from: at.offset}
				s.unread = float64(p.End-at.offset) / float64(p.End-p.Start)
				known[at] = s
				searches = append(searches, s)
			}
			s.positions = append(s.positions, p)
		}
	}
	slices.SortStableFunc(searches, func(a, b *ageSearch) int { return cmp.Compare(b.unread, a.unread) })
	topics, partitions := map[string]bool{}, map[topicPartition]bool{}
	for _, s := range searches {
		switch {
		case partitions[s.topicPartition]:
			s.rank = laterInPartition
		case topics[s.topic]:
			s.rank = firstOfPartition
		}
		topics[s.topic] = true
		partitions[s.topicPartition] = true
	}
	slices.SortStableFunc(searches, func(a, b *ageSearch) int { return cmp.Compare(a.rank, b.rank) })
	return searches
}

// measureAges sets the age of the next record, or why it is unknown, in each partition with a lag.
func (c *Client) measureAges(ctx context.Context, now time.Time, groups []Group, details kadm.TopicDetails) {
	ctx, cancel := beforeDeadline(ctx)
	defer cancel()
	searches := ageSearches(groups)
	fetcher := newAgeFetcher(c)
	c.searchLeaders(ctx, searches, details, fetcher)

	var again []*ageSearch // their leaders may have changed
	topics := map[string]bool{}
	for _, s := range searches {
		if Temporary(s.err) {
			again = append(again, s)
			topics[s.topic] = true
		}
	}
	if len(again) > 0 && pause.For(ctx, leaderPause) == nil {
		if fresh, _, err := c.describableTopics(ctx, slices.Collect(maps.Keys(topics))); err == nil {
			for _, s := range again {
				s.done = false
				s.err = nil
			}
			c.searchLeaders(ctx, again, fresh, fetcher)
		}
	}
	for _, s := range searches {
		s.report(now)
	}
}

// leaderPause is how long the client library keeps the leaders that it has read.
const leaderPause = 250 * time.Millisecond

// report writes the result into the positions of the groups.
func (s *ageSearch) report(now time.Time) {
	err := s.err
	switch {
	case !s.done, errors.Is(err, context.DeadlineExceeded):
		err = errAgeTimeout
	case s.found && s.timestampMs < 0:
		err = errNoTimestamp
	}
	for _, p := range s.positions {
		switch {
		case err != nil:
			p.BehindError = Cause(err)
			p.ageWithheld = isDenied(err) || errors.Is(err, errNoTimestamp)
		case s.found:
			p.BehindMs = max(0, now.UnixMilli()-s.timestampMs)
		default:
			p.BehindMs = 0
			p.NoRecords = true
		}
	}
}

// searchLeaders asks all leaders concurrently, so that a silent one affects only its own partitions.
func (c *Client) searchLeaders(ctx context.Context, searches []*ageSearch, details kadm.TopicDetails, fetcher *ageFetcher) {
	byLeader := map[int32][]*ageSearch{}
	var ofMetadata []*ageSearch // RecordTimes does not cover the metadata log
	for _, s := range searches {
		switch p, known := details[s.topic].Partitions[s.partition]; {
		case !known || p.Leader < 0:
			s.fail(kerr.LeaderNotAvailable)
		case s.topic == MetadataTopic:
			ofMetadata = append(ofMetadata, s)
		default:
			byLeader[p.Leader] = append(byLeader[p.Leader], s)
		}
	}
	var wg sync.WaitGroup
	for leader, some := range byLeader {
		wg.Go(func() {
			err := c.searchLeader(ctx, leader, some)
			if Unsupported(err) {
				fetcher.search(ctx, some, details)
				return
			}
			for _, s := range some {
				if !s.done {
					s.fail(cmp.Or(err, errAgeTimeout))
				}
			}
		})
	}
	fetcher.search(ctx, ofMetadata, details)
	wg.Wait()
}

// searchLeader sends RecordTimes to one node until all searches are done.
func (c *Client) searchLeader(ctx context.Context, leader int32, searches []*ageSearch) error {
	open := slices.Clone(searches)
	for len(open) > 0 {
		// A node finishes a partition before it begins the next, so the urgent searches go alone.
		n := 1
		urgent := open[0].rank != laterInPartition
		for n < min(len(open), chronikapi.MaxRecordTimes) && urgent == (open[n].rank != laterInPartition) {
			n++
		}
		began := time.Now()
		if err := c.askRecordTimes(ctx, leader, open[:n]); err != nil {
			return err
		}
		before := len(open)
		open = slices.DeleteFunc(open, func(s *ageSearch) bool { return s.done })
		if len(open) == before {
			if err := pause.For(ctx, firstPause-time.Since(began)); err != nil {
				return err
			}
		}
	}
	return nil
}

// byPartition groups searches by partition, in ascending order of their offsets.
func byPartition(searches []*ageSearch) map[topicPartition][]*ageSearch {
	grouped := map[topicPartition][]*ageSearch{}
	for _, s := range searches {
		grouped[s.topicPartition] = append(grouped[s.topicPartition], s)
	}
	for _, some := range grouped {
		slices.SortFunc(some, func(a, b *ageSearch) int { return cmp.Compare(a.from, b.from) })
	}
	return grouped
}

// recordTimesRequest lists topics and partitions in the order in which searches first names them.
func recordTimesRequest(searches []*ageSearch, grouped map[topicPartition][]*ageSearch) *chronikapi.RecordTimesRequest {
	req := &chronikapi.RecordTimesRequest{}
	topicAt, listed := map[string]int{}, map[topicPartition]bool{}
	for _, s := range searches {
		if listed[s.topicPartition] {
			continue
		}
		listed[s.topicPartition] = true
		if _, known := topicAt[s.topic]; !known {
			topicAt[s.topic] = len(req.Topics)
			req.Topics = append(req.Topics, chronikapi.RecordTimesTopic{Topic: s.topic})
		}
		p := chronikapi.RecordTimesPartition{Partition: s.partition}
		for _, same := range grouped[s.topicPartition] {
			p.Offsets = append(p.Offsets, chronikapi.RecordTimesOffset{Offset: same.from})
		}
		t := &req.Topics[topicAt[s.topic]]
		t.Partitions = append(t.Partitions, p)
	}
	return req
}

// askRecordTimes sends one request. Afterwards each search is done, or has the offset to continue at.
func (c *Client) askRecordTimes(ctx context.Context, leader int32, searches []*ageSearch) error {
	grouped := byPartition(searches)
	answer, err := c.broker(leader).Request(ctx, recordTimesRequest(searches, grouped))
	if err != nil {
		return err
	}
	resp := answer.(*chronikapi.RecordTimesResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	refused, times := map[string]error{}, map[topicPartition][]chronikapi.RecordTime{}
	for _, t := range resp.Topics {
		refused[t.Topic] = kerr.ErrorForCode(t.ErrorCode)
		for _, p := range t.Partitions {
			times[topicPartition{t.Topic, p.Partition}] = p.Times
		}
	}
	for id, some := range grouped {
		for i, s := range some {
			if len(times[id]) != len(some) {
				s.fail(cmp.Or(refused[id.topic], errNotInResponse))
				continue
			}
			switch t := times[id][i]; {
			case t.ErrorCode != 0:
				s.fail(kerr.ErrorForCode(t.ErrorCode))
			case !t.Done:
				s.from = t.Offset
			case t.Offset == chronikapi.None:
				s.done = true
			default:
				s.foundAt(t.TimestampMs)
			}
		}
	}
	return nil
}

// UnknownAges returns why the age of the unread records of some groups is unknown. failed is for reads
// that may succeed next time. withheld is for topics that this user may not read, and for records
// without a timestamp.
func UnknownAges(groups []Group) (failed, withheld error) {
	return unknownAges(groups, false), unknownAges(groups, true)
}

func unknownAges(groups []Group, withheld bool) error {
	var name, cause string
	count := 0
	for i := range groups {
		g := &groups[i]
		k := slices.IndexFunc(g.Partitions, func(p GroupPartition) bool { return p.BehindError != "" && p.ageWithheld == withheld })
		if k < 0 {
			continue
		}
		if count == 0 {
			name, cause = g.Name, g.Partitions[k].behindErrorText()
		}
		count++
	}
	if count == 0 {
		return nil
	}
	if count > 1 {
		name += " (and of " + cli.Plural(count-1, "other group") + ")"
	}
	return fmt.Errorf("the age of the unread records of group %s is unknown: %s", name, cause)
}

func (p *GroupPartition) behindErrorText() string {
	return fmt.Sprintf("%s-%d: %s", p.Topic, p.Partition, p.BehindError)
}
