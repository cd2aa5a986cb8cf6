package source

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// groupsPerRequest is the number of groups in one OffsetFetch.
const groupsPerRequest = 200

// Group is a group of the source.
type Group struct {
	ID          string
	Type        string // classic, consumer, streams or share
	State       string // in lower case
	Coordinator int32
}

// HasMembers reports whether the group has members on the source.
func (g Group) HasMembers() bool { return g.State != "empty" && g.State != "dead" }

// IsShare reports whether it is a share group, whose positions are not offsets.
func (g Group) IsShare() bool { return g.Type == "share" }

// Groups returns the groups, sorted by id. It fails if a coordinator is missing or still loading. A login without Describe on the
// cluster sees only the groups that it may describe.
func (c *Client) Groups(ctx context.Context) ([]Group, error) {
	cluster, err := c.Topics(ctx, []string{metadata.OffsetsTopic})
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(cluster.Topics[0].Partitions, func(p Partition) bool { return p.Leader < 0 }) {
		return nil, errorf(Moved, "cannot list all groups of the source: a partition of %s has no leader", metadata.OffsetsTopic)
	}
	answers, err := c.askAll(ctx, cluster.Brokers, func() kmsg.Request { return kmsg.NewPtrListGroupsRequest() })
	if err != nil {
		return nil, err
	}
	var groups []Group
	for i, answer := range answers {
		resp := answer.(*kmsg.ListGroupsResponse)
		if err := (need{"Describe", "the groups", ""}).errorFor(resp.ErrorCode); err != nil {
			return nil, err
		}
		for _, g := range resp.Groups {
			groups = append(groups, Group{ID: g.Group, Type: Printable(strings.ToLower(cmp.Or(g.GroupType, "classic"))),
				State: Printable(strings.ToLower(g.GroupState)), Coordinator: cluster.Brokers[i].ID})
		}
	}
	slices.SortStableFunc(groups, func(a, b Group) int { return cmp.Compare(a.ID, b.ID) })
	return slices.CompactFunc(groups, func(a, b Group) bool { return a.ID == b.ID }), nil // two brokers list a group that is moving
}

// GroupOffsets are the committed offsets of a group, or the reason why they are not known.
type GroupOffsets struct {
	Group   string
	Offsets []Committed // sorted; without the topics that the login may not describe
	Err     error
}

// Committed is a committed offset.
type Committed struct {
	Topic     string
	Partition int32
	Offset    int64
	Metadata  string
	// Err is Unstable while an open transaction has committed an offset for the partition, or another error. Offset is then -1.
	Err error
}

// Offsets returns the offsets of each of the groups that Groups has returned. A coordinator that is down or has moved fails only its own
// groups. Without requireStable, a partition with an open transaction has its last stable offset instead of the error Unstable.
// Kafka does not list a partition whose first offset is still in a transaction.
func (c *Client) Offsets(ctx context.Context, groups []Group, requireStable bool) []GroupOffsets {
	all := make([]GroupOffsets, len(groups))
	byCoordinator := map[int32][]int{}
	for i, g := range groups {
		byCoordinator[g.Coordinator] = append(byCoordinator[g.Coordinator], i)
	}
	coordinators := slices.Collect(maps.Keys(byCoordinator))
	each(len(coordinators), func(n int) {
		var err error
		for some := range slices.Chunk(byCoordinator[coordinators[n]], groupsPerRequest) {
			var found map[string]GroupOffsets
			if err == nil { // a silent broker costs one timeout
				found, err = c.offsetsAt(ctx, coordinators[n], groups, some, requireStable)
			}
			for _, i := range some {
				var ok bool
				if all[i], ok = found[groups[i].ID]; !ok {
					all[i] = GroupOffsets{Group: groups[i].ID, Err: cmp.Or(err, unanswered(need{resource: "group", name: groups[i].ID}))}
				}
			}
		}
	})
	return all
}

func (c *Client) offsetsAt(ctx context.Context, coordinator int32, groups []Group, some []int, requireStable bool) (map[string]GroupOffsets, error) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.RequireStable = requireStable
	for _, i := range some {
		g := kmsg.NewOffsetFetchRequestGroup() // without topics: all
		g.Group = groups[i].ID
		req.Groups = append(req.Groups, g)
	}
	answer, err := c.askBroker(ctx, coordinator, req)
	if err != nil {
		return nil, err
	}
	found := map[string]GroupOffsets{}
	for _, g := range answer.(*kmsg.OffsetFetchResponse).Groups {
		found[g.Group] = groupOffsetsOf(g)
	}
	return found, nil
}

func groupOffsetsOf(g kmsg.OffsetFetchResponseGroup) GroupOffsets {
	if g.ErrorCode == kerr.GroupIDNotFound.Code { // it was deleted, so it has no offsets
		return GroupOffsets{Group: g.Group}
	}
	n := need{"Describe", "group", g.Group}
	out := GroupOffsets{Group: g.Group, Err: n.errorFor(g.ErrorCode)}
	if out.Err != nil {
		return out
	}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			o := Committed{Topic: t.Topic, Partition: p.Partition, Offset: -1, Err: n.errorFor(p.ErrorCode)}
			if o.Err == nil {
				if o.Offset = p.Offset; p.Metadata != nil {
					o.Metadata = *p.Metadata
				}
			}
			if o.Partition >= 0 && (o.Offset >= 0 || o.Err != nil) {
				out.Offsets = append(out.Offsets, o)
			}
		}
	}
	slices.SortFunc(out.Offsets, func(a, b Committed) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return out
}
