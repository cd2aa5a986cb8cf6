package metaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Group is the state of a consumer group, and its position in each partition of the topics in which it has committed an offset or is
// assigned a partition.
type Group struct {
	Name        string `json:"name"`
	State       string `json:"state"` // Kafka's word: Stable, Empty, PreparingRebalance, ...
	Protocol    string `json:"protocol"`
	Coordinator int32  `json:"coordinator"`
	// Lag is the number of records that the group has not read, in all partitions of the topics that it reads. With LagError it is a lower
	// bound, or -1 if no lag was found.
	Lag int64 `json:"lag"`
	// BehindMs is the age of the oldest of these records in milliseconds: 0 if there is none, -1 if it is unknown.
	BehindMs   int64            `json:"behindMs"`
	Members    []GroupMember    `json:"members"`
	Partitions []GroupPartition `json:"partitions"`
	Error      string           `json:"error,omitempty"`
	// LagError says why the lag of some partitions is unknown.
	LagError string `json:"lagError,omitempty"`

	err    error // the cause of Error
	hidden bool  // it may have offsets in topics that this client may not describe
}

// Err returns Error with its exit code, or nil.
func (g *Group) Err() error {
	if g.Error == "" {
		return nil
	}
	e := &cli.Error{Code: Code(g.err), What: "describe group " + g.Name + ": " + g.Error}
	if e.Code != cli.ExitDenied {
		e.Code, e.Next = cli.ExitUnreachable, cli.Ctl("status").String()
	}
	return e
}

// HasHiddenOffsets reports whether Partitions may lack topics that this client may not describe.
func (g *Group) HasHiddenOffsets() bool { return g.hidden }

// UnknownLag returns an error if the lag of any of the groups is not completely known.
func UnknownLag(groups []Group) error {
	isUnknown := func(g Group) bool { return g.LagError != "" }
	i := slices.IndexFunc(groups, isUnknown)
	if i < 0 {
		return nil
	}
	others := ""
	if n := len(slices.DeleteFunc(slices.Clone(groups), func(g Group) bool { return !isUnknown(g) })); n > 1 {
		others = " (and of " + cli.Plural(n-1, "other group") + ")"
	}
	return fmt.Errorf("part of the lag of group %s%s is unknown: %s", groups[i].Name, others, groups[i].LagError)
}

// GroupMember is a member of a group.
type GroupMember struct {
	ID         string `json:"id"`
	InstanceID string `json:"instanceId,omitempty"` // of a static member
	ClientID   string `json:"clientId"`
	Host       string `json:"host"`
	Partitions int    `json:"partitions"` // assigned to it
	topics     []string
	assigned   kadm.TopicsSet
}

// GroupPartition is the position of a group in a partition. Offsets are -1 if they are unknown.
type GroupPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"`
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
	// Lag counts from the start of the partition if the group has committed no offset in it.
	Lag      int64 `json:"lag"`
	BehindMs int64 `json:"behindMs"`
	// DeletedUnread is the number of offsets that were deleted before the group read them.
	DeletedUnread int64  `json:"deletedUnread"`
	ClientID      string `json:"clientId,omitempty"` // of the member that reads the partition
	Host          string `json:"host,omitempty"`
	Error         string `json:"error,omitempty"`
}

// Next returns the offset of the next record that the group is to read.
func (p *GroupPartition) Next() int64 { return max(p.Committed, p.Start) }

// topicGone is the Error of a partition whose topic was deleted.
const topicGone = "the topic does not exist"

// Deleted reports whether the topic does not exist any more.
func (p *GroupPartition) Deleted() bool { return p.Error == topicGone }

// LagUnknown reports whether the partition may have a lag that could not be read.
func (p *GroupPartition) LagUnknown() bool { return p.Lag < 0 && !p.Deleted() }

// LagSum adds up the lags of partitions.
type LagSum struct {
	known int64
	// Incomplete is set if the lag of a partition is unknown.
	Incomplete bool
}

// Add adds a partition.
func (s *LagSum) Add(p *GroupPartition) {
	s.known, s.Incomplete = s.known+max(0, p.Lag), s.Incomplete || p.LagUnknown()
}

// Lag returns the sum. If it is incomplete, it is a lower bound, and -1 instead of 0, which would mean that nothing is left to read.
func (s *LagSum) Lag() int64 {
	if s.Incomplete && s.known == 0 {
		return -1
	}
	return s.known
}

// GroupNames returns the names of all consumer groups; Kafka's share and streams groups have no committed offsets. If some nodes do not respond, it returns those of the others with an error.
func (c *Client) GroupNames(ctx context.Context) ([]string, error) {
	var listed kadm.ListedGroups
	within, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	err := Retry(within, func() (err error) {
		listed, err = c.admin.ListGroups(ctx)
		return err
	})
	for name, g := range listed {
		if g.ProtocolType == "share" || g.ProtocolType == "streams" {
			delete(listed, name)
		}
	}
	if err == nil {
		_, err = c.coordinatorsOffline(ctx, metadata.OffsetsTopic)
	}
	return listed.Groups(), Explain("list groups", err)
}

// Groups returns the named groups, or all if no names are given, with their lag as of now, sorted by name. A group that does not exist has the
// state Dead. If some nodes do not respond, the groups of the others are returned with an error.
func (c *Client) Groups(ctx context.Context, now time.Time, names ...string) ([]Group, error) {
	var partial error
	if len(names) == 0 {
		if names, partial = c.GroupNames(ctx); len(names) == 0 {
			return []Group{}, partial
		}
	}
	groups, err := c.describeGroups(ctx, names)
	if err != nil {
		return nil, err
	}
	fetched := c.admin.FetchManyOffsets(ctx, names...)
	topics := map[string]bool{}
	for i := range groups {
		g := &groups[i]
		f := fetched[g.Name]
		if f.Err != nil && g.Error == "" && !errors.Is(f.Err, kerr.GroupIDNotFound) {
			g.Error, g.err = "read committed offsets: "+Cause(f.Err), f.Err
		}
		if err := f.Fetched.Error(); err != nil && g.Error == "" && !Missing(err) {
			g.Error, g.err = "read committed offsets: "+Cause(err), err
		}
		g.place(f.Fetched)
		for _, p := range g.Partitions {
			topics[p.Topic] = true
		}
	}
	if len(topics) > 0 {
		if err := c.measureLag(ctx, now, groups, slices.Sorted(maps.Keys(topics))); err != nil {
			return nil, err
		}
	}
	c.findHiddenOffsets(ctx, groups)
	for i := range groups {
		groups[i].sum()
	}
	return groups, partial
}

// findHiddenOffsets marks the groups that may have offsets in topics that this client may not describe. OffsetFetch leaves them out.
func (c *Client) findHiddenOffsets(ctx context.Context, groups []Group) {
	if v, _ := c.Visibility(ctx); !v.TopicsFiltered {
		return
	}
	req, byName := kmsg.NewPtrOffsetFetchRequest(), map[string]*Group{}
	for i := range groups {
		if g := &groups[i]; g.Error == "" {
			asked := kmsg.NewOffsetFetchRequestGroup()
			asked.Group = g.Name
			chronikapi.AskForHiddenOffsets(&asked)
			req.Groups, byName[g.Name], g.hidden = append(req.Groups, asked), g, true
		}
	}
	if len(req.Groups) == 0 {
		return
	}
	for _, shard := range c.kafka.RequestSharded(ctx, req) {
		if resp, ok := shard.Resp.(*kmsg.OffsetFetchResponse); ok && shard.Err == nil {
			for i := range resp.Groups {
				if r := &resp.Groups[i]; byName[r.Group] != nil && r.ErrorCode == 0 && chronikapi.HasNoHiddenOffsets(r) {
					byName[r.Group].hidden = false
				}
			}
		}
	}
}

// shardErrorOf returns the error of the part of a DescribeGroups request that contained a group.
func shardErrorOf(err error, group string) error {
	if parts, ok := errors.AsType[*kadm.ShardErrors](err); ok {
		for _, e := range parts.Errs {
			if req, ok := e.Req.(*kmsg.DescribeGroupsRequest); ok && slices.Contains(req.Groups, group) {
				return e.Err
			}
		}
	}
	return err
}

// describeGroups reads states and members. Groups of the protocol of KIP-848 have a request of their own.
func (c *Client) describeGroups(ctx context.Context, names []string) ([]Group, error) {
	classic, err := c.admin.DescribeGroups(ctx, names...)
	if len(classic) == 0 && err != nil {
		return nil, Explain("describe groups", err)
	}
	var others []string
	for _, n := range names {
		if d, ok := classic[n]; !ok || d.Err != nil || len(d.Members) == 0 && d.State != "Empty" {
			others = append(others, n)
		}
	}
	var newer kadm.DescribedConsumerGroups
	if len(others) > 0 {
		newer, _ = c.admin.DescribeConsumerGroups(ctx, others...) // clusters without this protocol do not have the request
	}
	groups := make([]Group, 0, len(names))
	for _, n := range names {
		d, ok := classic[n]
		if newer, found := newer[n]; found && newer.Err == nil {
			groups = append(groups, consumerGroup(newer))
			continue
		}
		g := Group{Name: n, State: d.State, Protocol: d.ProtocolType, Coordinator: d.Coordinator.NodeID, Members: []GroupMember{}}
		switch {
		case !ok:
			g.State, g.Coordinator, g.Error, g.err = "Unknown", -1, "its coordinator did not answer", shardErrorOf(err, n)
			if isDenied(g.err) {
				g.Error = Cause(g.err)
			}
		case errors.Is(d.Err, kerr.GroupIDNotFound):
			g.State = "Dead"
		case d.Err != nil:
			g.State, g.Error, g.err = "Unknown", Cause(d.Err), d.Err
		}
		for _, m := range d.Members {
			member := GroupMember{ID: m.MemberID, InstanceID: deref(m.InstanceID), ClientID: m.ClientID, Host: m.ClientHost, assigned: kadm.TopicsSet{}}
			if a, ok := m.Assigned.AsConsumer(); ok {
				for _, t := range a.Topics {
					member.assigned.Add(t.Topic, t.Partitions...)
				}
			}
			if j, ok := m.Join.AsConsumer(); ok {
				member.topics = j.Topics
			}
			g.Members = append(g.Members, member)
		}
		groups = append(groups, g)
	}
	slices.SortFunc(groups, func(a, b Group) int { return cmp.Compare(a.Name, b.Name) })
	return groups, nil
}

func consumerGroup(d kadm.DescribedConsumerGroup) Group {
	g := Group{Name: d.Group, State: d.State, Protocol: "consumer", Coordinator: d.Coordinator.NodeID, Members: []GroupMember{}}
	for _, m := range d.Members {
		g.Members = append(g.Members, GroupMember{ID: m.MemberID, InstanceID: deref(m.InstanceID), ClientID: m.ClientID, Host: m.ClientHost,
			topics: m.SubscribedTopics, assigned: m.Assignment})
	}
	return g
}

// place sets the partitions of the group: those with a committed offset and those that are assigned to a member.
func (g *Group) place(committed kadm.OffsetResponses) {
	g.Partitions = []GroupPartition{}
	type id struct {
		topic     string
		partition int32
	}
	at := map[id]int{}
	entry := func(topic string, partition int32) *GroupPartition {
		k := id{topic, partition}
		if _, ok := at[k]; !ok {
			at[k] = len(g.Partitions)
			g.Partitions = append(g.Partitions, newGroupPartition(topic, partition))
		}
		return &g.Partitions[at[k]]
	}
	committed.Each(func(o kadm.OffsetResponse) {
		switch {
		case o.Err != nil:
			entry(o.Topic, o.Partition).Error = Cause(o.Err)
		case o.At >= 0:
			entry(o.Topic, o.Partition).Committed = o.At
		}
	})
	for i := range g.Members {
		m := &g.Members[i]
		m.assigned.Each(func(topic string, partition int32) {
			m.Partitions++
			if topic == "" {
				return // the broker named the topic only by its id
			}
			p := entry(topic, partition)
			p.ClientID, p.Host = m.ClientID, m.Host
		})
	}
}

// complete adds the other partitions of the group's topics: it has not read them, which its lag must show.
func (g *Group) complete(topics kadm.TopicDetails) {
	known := kadm.TopicsSet{}
	for _, p := range g.Partitions {
		known.Add(p.Topic, p.Partition)
	}
	for topic, partitions := range known {
		for partition := range topics[topic].Partitions {
			if _, ok := partitions[partition]; !ok {
				g.Partitions = append(g.Partitions, newGroupPartition(topic, partition))
			}
		}
	}
	slices.SortFunc(g.Partitions, func(a, b GroupPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
}

func newGroupPartition(topic string, partition int32) GroupPartition {
	return GroupPartition{Topic: topic, Partition: partition, Committed: -1, Start: -1, End: -1, Lag: -1, BehindMs: -1}
}

// Topics returns the topics in which the group has a position or to which a member has subscribed.
func (g *Group) Topics() []string {
	set := map[string]bool{}
	for _, p := range g.Partitions {
		set[p.Topic] = true
	}
	for _, m := range g.Members {
		for _, t := range m.topics {
			set[t] = true
		}
	}
	return slices.Sorted(maps.Keys(set))
}

// sum sets the totals of the group.
func (g *Group) sum() {
	if g.LagError = g.Error; g.hidden {
		g.LagError = "it may read topics that this user may not describe"
	}
	var sum LagSum
	for i := range g.Partitions {
		p := &g.Partitions[i]
		if sum.Add(p); p.LagUnknown() && g.LagError == "" {
			g.LagError = fmt.Sprintf("%s-%d: %s", p.Topic, p.Partition, p.Error)
		}
		if g.BehindMs >= 0 && p.Lag > 0 {
			if g.BehindMs = max(g.BehindMs, p.BehindMs); p.BehindMs < 0 {
				g.BehindMs = -1
			}
		}
	}
	if g.LagError != "" {
		sum.Incomplete, g.BehindMs = true, -1
	}
	g.Lag = sum.Lag()
}

// RequireGroup returns a group that exists. Otherwise the error suggests the most similar name.
func (c *Client) RequireGroup(ctx context.Context, now time.Time, name string) (*Group, error) {
	if name == "" {
		return nil, cli.Usagef("the group name must not be empty")
	}
	found, err := c.Groups(ctx, now, name)
	if err != nil {
		return nil, err
	}
	g := &found[0]
	if g.Error != "" && g.State == "Unknown" {
		return nil, g.Err()
	}
	if g.State == "Dead" && len(g.Partitions) == 0 {
		return nil, c.UnknownGroup(ctx, name)
	}
	return g, nil
}

// UnknownGroup returns the error for a group that does not exist, and suggests the most similar name.
func (c *Client) UnknownGroup(ctx context.Context, name string) *cli.Error {
	known, _ := c.GroupNames(ctx) // without names there is no suggestion
	if s := cli.Nearest(name, known); s != "" && s != name {
		return cli.Failf("group %s does not exist (did you mean %s?)", name, s)
	}
	return cli.Failf("group %s does not exist", name).WithNext("chronikctl group list")
}
