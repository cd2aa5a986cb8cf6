package metaclient

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// maxIdleExamples bounds IdleGroups.Examples.
const maxIdleExamples = 5

// IdleSelection selects the groups that DeleteIdleGroups deletes.
type IdleSelection struct {
	Patterns metadata.GroupPatterns
	// Idle is how long a group must have been without members and commits.
	Idle   time.Duration
	DryRun bool
	// Timeout limits each request.
	Timeout time.Duration
	// Progress receives the number of idle groups so far. It may be nil.
	Progress func(idle int)
}

// IdleGroups counts the groups that match the patterns of an IdleSelection.
type IdleGroups struct {
	Idle       int `json:"idle"`  // deleted, or to be deleted after a dry run
	InUse      int `json:"inUse"` // with members, or with offsets in an open transaction
	Recent     int `json:"recent"`
	Denied     int `json:"denied"`
	UnknownAge int `json:"unknownAge"` // empty groups whose coordinator does not report the age of commits
	// Examples are a few of the idle groups of a dry run.
	Examples []IdleGroup `json:"examples"`
	// CheckedByTool lists the nodes that cannot judge the age when they delete a group.
	CheckedByTool []int32 `json:"checkedByTool"`
	// Errors say which groups could not be checked or deleted.
	Errors []string `json:"errors"`
}

// IdleGroup is a group and how long it has been idle; -1 if that is unknown.
type IdleGroup struct {
	Name   string `json:"name"`
	IdleMs int64  `json:"idleMs"`
}

// idleSweep is one run of DeleteIdleGroups.
type idleSweep struct {
	IdleSelection
	seesAllTopics bool // so no commit is hidden from this user

	mu         sync.Mutex // guards the fields below
	result     IdleGroups
	partitions int32          // of __consumer_offsets; 0 unless a node reports it
	visited    map[int32]bool // partitions
}

// DeleteIdleGroups lets all nodes delete their idle groups, in requests of bounded size. Failures
// of single nodes are in the result.
func (c *Client) DeleteIdleGroups(ctx context.Context, selection IdleSelection) (*IdleGroups, error) {
	limited, cancel := context.WithTimeout(ctx, selection.Timeout)
	defer cancel()
	answer, err := c.askAny(limited, func() kmsg.Request {
		return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	})
	if err != nil {
		return nil, Explain("list the nodes", err)
	}
	visibility, known := c.Visibility(ctx)
	s := &idleSweep{
		seesAllTopics: known && !visibility.TopicsFiltered,
		IdleSelection: selection,
		result:        IdleGroups{Examples: []IdleGroup{}, CheckedByTool: []int32{}, Errors: []string{}},
		visited:       map[int32]bool{},
	}
	var wg sync.WaitGroup
	nodes := answer.(*kmsg.MetadataResponse).Brokers
	for _, b := range nodes {
		c.learnNode(b.NodeID, b.Host, b.Port)
		wg.Go(func() {
			err := s.askNode(ctx, b.NodeID, c.broker(b.NodeID))
			if Unsupported(err) {
				s.add(IdleGroups{CheckedByTool: []int32{b.NodeID}})
				err = s.checkNode(ctx, c.broker(b.NodeID))
			}
			s.fail(b.NodeID, err)
		})
	}
	wg.Wait()
	switch missing := int(s.partitions) - len(s.visited); {
	case len(nodes) == 0:
		return nil, Explain("list the nodes", errNoBroker)
	case len(s.result.CheckedByTool) > 0:
		if _, err := c.coordinatorsOffline(ctx, metadata.OffsetsTopic); err != nil {
			s.result.Errors = append(s.result.Errors, err.Error())
		}
	case missing > 0:
		s.result.Errors = append(s.result.Errors, fmt.Sprintf("no coordinator was reached for %d of the %d partitions of %s",
			missing, s.partitions, metadata.OffsetsTopic))
	}
	slices.Sort(s.result.CheckedByTool)
	return &s.result, nil
}

// askNode lets a node go through its partitions.
func (s *idleSweep) askNode(ctx context.Context, id int32, node *kgo.Broker) error {
	var failed error
	for from := int32(0); ; {
		answer, err := s.request(ctx, node, &chronikapi.DeleteIdleGroupsRequest{
			Patterns: s.Patterns,
			IdleMs:   s.Idle.Milliseconds(),
			DryRun:   s.DryRun,
			From:     from,
		})
		if err != nil {
			s.fail(id, failed)
			return err
		}
		resp := answer.(*chronikapi.DeleteIdleGroupsResponse)
		failed = cmp.Or(failed, errorWithMessage(resp.ErrorCode, &resp.ErrorMessage))
		s.addResponse(resp)
		if resp.Partition < from {
			return failed
		}
		if !resp.More {
			from = resp.Partition + 1
		}
	}
}

func (s *idleSweep) request(ctx context.Context, node *kgo.Broker, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	return node.Request(ctx, req)
}

func (s *idleSweep) addResponse(resp *chronikapi.DeleteIdleGroupsResponse) {
	counts := IdleGroups{Idle: int(resp.Idle)}
	if !resp.More { // otherwise the next request counts them again
		counts.InUse = int(resp.InUse)
		counts.Recent = int(resp.Recent)
		counts.Denied = int(resp.Denied)
	}
	for _, g := range resp.Examples {
		counts.Examples = append(counts.Examples, IdleGroup{g.Group, g.IdleMs})
	}
	s.add(counts)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.partitions = max(s.partitions, resp.Partitions)
	if resp.Partition >= 0 && !resp.More {
		s.visited[resp.Partition] = true
	}
}

// fail records the error of a node, unless it is nil.
func (s *idleSweep) fail(node int32, err error) {
	if err != nil {
		s.add(IdleGroups{Errors: []string{fmt.Sprintf("node %d: %s", node, Cause(err))}})
	}
}

func (s *idleSweep) add(more IdleGroups) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &s.result
	r.Idle += more.Idle
	r.InUse += more.InUse
	r.Recent += more.Recent
	r.Denied += more.Denied
	r.UnknownAge += more.UnknownAge
	r.CheckedByTool = append(r.CheckedByTool, more.CheckedByTool...)
	r.Errors = append(r.Errors, more.Errors...)
	r.Examples = append(r.Examples, more.Examples...)
	slices.SortFunc(r.Examples, func(a, b IdleGroup) int { return cmp.Compare(a.Name, b.Name) })
	r.Examples = r.Examples[:min(len(r.Examples), maxIdleExamples)]
	if s.Progress != nil {
		s.Progress(r.Idle)
	}
}
