package command

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// NodeID reads a node id.
func NodeID(s string) (int32, error) {
	id, err := strconv.ParseInt(s, 10, 32)
	if err != nil || id < 0 {
		return 0, cli.Usagef("%q is not a node id: it must be a whole number", s).WithNext("chronikctl status   (lists the nodes)")
	}
	return int32(id), nil
}

func SortedTopics[V any](m map[string]V) []string {
	var names []string
	for n := range m {
		names = append(names, n)
	}
	slices.Sort(names)
	return names
}

type PartitionID struct {
	Topic     string
	Partition int32
}

// Name returns a name such as orders-0.
func (id PartitionID) Name() string { return fmt.Sprintf("%s-%d", id.Topic, id.Partition) }

// String returns the name as --output name prints it.
func (id PartitionID) String() string { return "partition/" + id.Name() }

func SortedPartitions(set kadm.TopicsSet) []PartitionID {
	var all []PartitionID
	for _, t := range set.Sorted() {
		slices.Sort(t.Partitions)
		for _, n := range t.Partitions {
			all = append(all, PartitionID{t.Topic, n})
		}
	}
	return all
}

func MatchesAny(name string, patterns []string) bool {
	for _, p := range patterns {
		if ok, _ := path.Match(p, name); ok {
			return true
		}
	}
	return len(patterns) == 0
}

// TopicNames returns the names of topics given as arguments, which may have the form that --output name prints.
func TopicNames(args []string) []string {
	names := make([]string, len(args))
	for i, a := range args {
		names[i] = strings.TrimPrefix(a, "topic/") // names of topics do not contain a slash
	}
	return names
}

// ShownID is how many characters of a topic id are displayed. Commands accept any unique prefix of an id with at least ShortestID
// characters.
const (
	ShownID    = 6
	ShortestID = 4
)
