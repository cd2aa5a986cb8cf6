package command

import (
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Selection holds the partitions that were given as arguments: numbers by topic, or nil for all partitions of a topic.
type Selection map[string][]int32

// SelectionHelp describes the arguments that ParseSelection reads.
const SelectionHelp = "TOPIC selects all partitions of a topic, and TOPIC:0,2,5-7 some of them."

// ParseSelection parses orders, orders:0,2,5-7, and what --output name prints: topic/orders, partition/orders-0.
func ParseSelection(args []string) (Selection, error) {
	s := Selection{}
	for _, arg := range args {
		topic, numbers, some := strings.Cut(strings.TrimPrefix(arg, "topic/"), ":")
		if rest, ok := strings.CutPrefix(arg, "partition/"); ok {
			dash := strings.LastIndexByte(rest, '-')
			if dash < 0 {
				return nil, cli.Usagef("%q is not a partition: use partition/TOPIC-NUMBER or TOPIC:NUMBER", arg)
			}
			topic, numbers, some = rest[:dash], rest[dash+1:], true
		}
		if topic == "" {
			return nil, cli.Usagef("%q: the topic name must not be empty", arg)
		}
		before, known := s[topic]
		if !some || known && before == nil {
			s[topic] = nil
			continue
		}
		for _, part := range strings.Split(numbers, ",") {
			first, last, ranged := strings.Cut(part, "-")
			if !ranged {
				last = first
			}
			a, err := strconv.ParseInt(first, 10, 32)
			b, err2 := strconv.ParseInt(last, 10, 32)
			if err != nil || err2 != nil || a < 0 || b < a || b-a > 100_000 {
				return nil, cli.Usagef("%q: %q is not a partition or a range of partitions", arg, part).WithNext("%s:0,2,5-7", topic)
			}
			for n := a; n <= b; n++ {
				s[topic] = append(s[topic], int32(n))
			}
		}
		slices.Sort(s[topic])
		s[topic] = slices.Compact(s[topic])
	}
	return s, nil
}

func (s Selection) Topics() []string { return SortedTopics(s) }

// Has reports whether a partition is selected. An empty selection has all.
func (s Selection) Has(topic string, partition int32) bool {
	numbers, ok := s[topic]
	return len(s) == 0 || ok && (numbers == nil || slices.Contains(numbers, partition))
}

// Resolve returns the selected partitions, which must exist.
func (s Selection) Resolve(topics kadm.TopicDetails) (kadm.TopicsSet, error) {
	set := kadm.TopicsSet{}
	for topic, numbers := range s {
		have := topics[topic].Partitions
		if numbers == nil {
			numbers = have.Numbers()
		}
		for _, n := range numbers {
			if _, exists := have[n]; !exists {
				return nil, cli.Failf("topic %s has no partition %d: it has %s", topic, n, cli.Plural(len(have), "partition"))
			}
		}
		set.Add(topic, numbers...)
	}
	return set, nil
}
