package metaclient

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Group is the state of a consumer group, and its position in each partition of the topics in which it has committed an offset or is
// assigned a partition.
type Group struct {
	Name        string `json:"name"`
	State       string `json:"state"` // Kafka's word: Stable, Empty, PreparingRebalance, ...
	Protocol    string `json:"protocol"`
	Coordinator int32  `json:"coordinator"`
	// Lag is the number of records that the group has not read, in all partitions of the topics that it reads.
	Lag int64 `json:"lag"`
	// BehindMs is the age of the oldest of these records in milliseconds: 0 if there is none, -1 if it is unknown.
	BehindMs   int64            `json:"behindMs"`
	Members    []GroupMember    `json:"members"`
	Partitions []GroupPartition `json:"partitions"`
	Error      string           `json:"error,omitempty"`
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
			g.Error = "read committed offsets: " + Cause(f.Err)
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
	for i := range groups {
		groups[i].sum()
	}
	return groups, partial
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
			g.State, g.Coordinator, g.Error = "Unknown", -1, "its coordinator did not answer"
		case errors.Is(d.Err, kerr.GroupIDNotFound):
			g.State = "Dead"
		case d.Err != nil:
			g.State, g.Error = "Unknown", Cause(d.Err)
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
	for _, p := range g.Partitions {
		if p.Lag > 0 {
			g.Lag += p.Lag
		}
		if g.BehindMs >= 0 && p.Lag > 0 {
			if g.BehindMs = max(g.BehindMs, p.BehindMs); p.BehindMs < 0 {
				g.BehindMs = -1
			}
		}
	}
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
		return nil, &cli.Error{Code: cli.ExitUnreachable, What: "describe group " + name + ": " + g.Error, Next: "chronikctl status"}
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
