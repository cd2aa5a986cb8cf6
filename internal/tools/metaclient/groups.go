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
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Group is the state of a group of any type, and its position in each partition of the topics in which it has committed an offset or is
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
	GroupDetails
	// BehindError says why the age of the unread records of some partitions is unknown.
	BehindError string `json:"behindError,omitempty"`

	err    error // the cause of Error
	hidden bool  // it may have offsets in topics that this client may not describe
}

// GroupDetails are the facts about a group that depend on its type.
type GroupDetails struct {
	Type     GroupType `json:"type,omitempty"` // empty if the group does not exist or could not be described
	Assignor string    `json:"assignor,omitempty"`
	// Epoch grows when members or subscriptions change, and AssignmentEpoch follows when the target assignment is computed. Classic groups
	// have neither.
	Epoch           *int32 `json:"epoch,omitempty"`
	AssignmentEpoch *int32 `json:"assignmentEpoch,omitempty"`
	// MembersHidden is set if Members is empty only because some are assigned topics that this client may not describe.
	MembersHidden bool `json:"membersHidden,omitempty"`
}

// CaughtUp reports whether it is certain that the group has no record left to read.
func (g *Group) CaughtUp() bool {
	return g.LagError == "" && !slices.ContainsFunc(g.Partitions, func(p GroupPartition) bool { return p.Unread() > 0 })
}

// HasMembers reports whether the group has members, even if they are hidden.
func (g *Group) HasMembers() bool { return len(g.Members) > 0 || g.MembersHidden }

// MembersText returns the number of members with its noun.
func (g *Group) MembersText() string {
	if g.MembersHidden {
		return "members hidden"
	}
	return cli.Plural(len(g.Members), "member")
}

// OffsetsNoun returns the term for the positions of the group.
func (g *Group) OffsetsNoun() string {
	if g.Type == ShareGroup {
		return "start offsets"
	}
	return "committed offsets"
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
	// Type is the protocol that the member speaks. A consumer group has classic members during a migration.
	Type       GroupType  `json:"type,omitempty"`
	Epoch      *int32     `json:"epoch,omitempty"` // not in a classic group
	Rack       string     `json:"rack,omitempty"`
	Topics     []string   `json:"topics,omitempty"` // subscribed by name
	Regex      string     `json:"regex,omitempty"`
	Assignment Assignment `json:"assignment,omitempty"`
	// Target is what the member of a consumer group is to read when the rebalance is complete.
	Target Assignment `json:"targetAssignment,omitempty"`
}

// Assignment has the sorted partitions of topics.
type Assignment map[string][]int32

// add adds partitions. It ignores a topic without a name, which has just been deleted.
func (a Assignment) add(topic string, partitions []int32) {
	if topic != "" && len(partitions) > 0 {
		a[topic] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(a[topic], partitions))))
	}
}

// GroupPartition is the position of a group in a partition. Offsets are -1 if they are unknown.
type GroupPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"` // of a share group its start offset, below which it has finished all records
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
	// Lag counts from the start of the partition if the group has committed no offset in it. For a share group it leaves out the records
	// that were accepted or rejected out of order; without a start offset it is 0 if the group begins at the end.
	Lag      int64 `json:"lag"`
	BehindMs int64 `json:"behindMs"`
	// DeletedUnread is the number of offsets that were deleted before the group read them.
	DeletedUnread int64  `json:"deletedUnread"`
	ClientID      string `json:"clientId,omitempty"` // of the member that reads the partition
	Host          string `json:"host,omitempty"`
	Error         string `json:"error,omitempty"`
	// Members is the number of members of a share group that read the partition. ClientID and Host are those of the first.
	Members int `json:"members,omitempty"`
	// CommitAgeMs is the time since the last commit. Only ReadCommitAges sets it.
	CommitAgeMs *int64 `json:"commitAgeMs,omitempty"`
	// BehindError says why BehindMs is unknown although Lag is known.
	BehindError string `json:"behindError,omitempty"`
	// NoRecords is set if Lag counts only transaction markers, aborted records and gaps. BehindMs is 0 then.
	NoRecords bool `json:"noRecords,omitempty"`

	ageWithheld bool // asking again would not remove BehindError
}

// Unread returns Lag, or 0 if there is no record among these offsets.
func (p *GroupPartition) Unread() int64 {
	if p.NoRecords {
		return 0
	}
	return p.Lag
}

// Next returns the offset of the next record that the group is to read.
func (p *GroupPartition) Next() int64 { return max(p.Committed, p.Start) }

// Progress returns a number that grows by one with each record that the group finishes. Unlike Next, it also grows while one record
// holds back the start offset of a share group.
func (p *GroupPartition) Progress() int64 {
	if p.Lag < 0 {
		return p.Next()
	}
	return max(p.Next(), p.End-p.Lag)
}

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

// Groups returns the named groups, or all if no names are given, with their lag as of now, sorted by name. A group that does not exist has the
// state Dead. If some nodes do not respond, the groups of the others are returned with an error.
func (c *Client) Groups(ctx context.Context, now time.Time, names ...string) ([]Group, error) {
	groups, details, err := c.readGroups(ctx, names)
	c.measureAges(ctx, now, groups, details) // last, because it may use up the time
	for i := range groups {
		groups[i].sum()
	}
	return groups, err
}

// GroupsWithoutAges is Groups without the age of the unread records.
func (c *Client) GroupsWithoutAges(ctx context.Context, names ...string) ([]Group, error) {
	groups, _, err := c.readGroups(ctx, names)
	for i := range groups {
		groups[i].sum()
	}
	return groups, err
}

// readGroups returns groups with the lag of their partitions in records, and their topics.
func (c *Client) readGroups(ctx context.Context, names []string) (_ []Group, details kadm.TopicDetails, partial error) {
	if len(names) == 0 {
		if names, partial = c.GroupNames(ctx); len(names) == 0 {
			return []Group{}, nil, partial
		}
	}
	groups, err := c.describeGroups(ctx, names)
	if err != nil {
		return nil, nil, err
	}
	c.readOffsets(ctx, groups)
	topics := map[string]bool{}
	for i := range groups {
		for _, p := range groups[i].Partitions {
			topics[p.Topic] = true
		}
	}
	if len(topics) > 0 {
		details, err = c.measureLag(ctx, groups, slices.Sorted(maps.Keys(topics)))
		if err != nil {
			return nil, nil, err
		}
		c.correctShareLag(ctx, groups)
	}
	c.findHiddenOffsets(ctx, groups)
	return groups, details, partial
}

// readOffsets sets the partitions of groups, with their committed offsets or start offsets.
func (c *Client) readOffsets(ctx context.Context, groups []Group) {
	var committing, sharing []string
	for i := range groups {
		if g := &groups[i]; g.Type == ShareGroup {
			sharing = append(sharing, g.Name)
		} else {
			committing = append(committing, g.Name)
		}
	}
	fetched, shared := c.admin.FetchManyOffsets(ctx, committing...), c.shareOffsets(ctx, sharing)
	for i := range groups {
		g := &groups[i]
		offsets, err := fetched[g.Name].Fetched, fetched[g.Name].Err
		if _, answered := fetched[g.Name]; !answered {
			err = errNotInResponse
		}
		if s := shared[g.Name]; g.Type == ShareGroup {
			offsets, err, g.hidden = s.starts, s.err, !s.complete
		}
		if err == nil && !Missing(offsets.Error()) {
			err = offsets.Error()
		}
		if err != nil && g.Error == "" && !errors.Is(err, kerr.GroupIDNotFound) {
			g.Error, g.err = "read "+g.OffsetsNoun()+": "+Cause(err), err
		}
		g.place(offsets)
	}
}

// CountGroupsOf returns how many of at most limit groups have an offset in a topic. It returns 0 if the cluster has more groups, or if they
// cannot be listed.
func (c *Client) CountGroupsOf(ctx context.Context, topic string, limit int) (n int) {
	listed, err := c.listGroupsOnce(ctx)
	if err != nil || len(listed) > limit {
		return 0
	}
	groups := make([]Group, len(listed))
	for i, l := range listed {
		groups[i].Name, groups[i].Type = l.Name, l.Type
	}
	c.readOffsets(ctx, groups)
	for i := range groups {
		if slices.ContainsFunc(groups[i].Partitions, func(p GroupPartition) bool { return p.Topic == topic && p.Committed >= 0 }) {
			n++
		}
	}
	return n
}

// findHiddenOffsets marks the groups that may have offsets in topics that this client may not describe. OffsetFetch leaves them out.
func (c *Client) findHiddenOffsets(ctx context.Context, groups []Group) {
	answer, err := c.askAny(ctx, chronikapi.NewVisibilityRequest)
	if ReadFailed(err) {
		for i := range groups {
			groups[i].LagError = "cannot tell whether this user may describe all its topics: " + Cause(err)
		}
		return
	}
	v, _ := visibilityIn(answer, err) // other brokers do not say what they hide
	req, byName := kmsg.NewPtrOffsetFetchRequest(), map[string]*Group{}
	for i := range groups {
		switch g := &groups[i]; {
		case g.MembersHidden:
			g.hidden = true
		case !v.TopicsFiltered || g.Error != "":
			g.hidden = false
		case g.Type != ShareGroup: // of which readOffsets has asked it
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
		case o.At >= 0 || g.Type == ShareGroup: // which lists a partition before it has a start offset
			entry(o.Topic, o.Partition).Committed = o.At
		}
	})
	for i := range g.Members {
		m := &g.Members[i]
		for topic, partitions := range m.Assignment {
			m.Partitions += len(partitions)
			for _, partition := range partitions {
				p := entry(topic, partition)
				if p.Members == 0 {
					p.ClientID, p.Host = m.ClientID, m.Host
				}
				if g.Type == ShareGroup {
					p.Members++
				}
			}
		}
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
		for _, t := range m.Topics {
			set[t] = true
		}
	}
	return slices.Sorted(maps.Keys(set))
}

// sum sets the totals of the group.
func (g *Group) sum() {
	g.LagError = cmp.Or(g.Error, g.LagError)
	if g.hidden {
		g.LagError = "it may read topics that this user may not describe"
	}
	var sum LagSum
	for i := range g.Partitions {
		p := &g.Partitions[i]
		if sum.Add(p); p.LagUnknown() && g.LagError == "" {
			g.LagError = fmt.Sprintf("%s-%d: %s", p.Topic, p.Partition, p.Error)
		}
		if p.BehindError != "" && g.BehindError == "" {
			g.BehindError = p.behindErrorText()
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
	found, err := c.RequireGroups(ctx, now, name)
	if err != nil {
		return nil, err
	}
	return &found[0], nil
}

// RequireGroups is RequireGroup for at least one name. The groups are sorted by name.
func (c *Client) RequireGroups(ctx context.Context, now time.Time, names ...string) ([]Group, error) {
	if slices.Contains(names, "") {
		return nil, cli.Usagef("the group name must not be empty")
	}
	found, err := c.Groups(ctx, now, names...)
	if err != nil {
		return nil, err
	}
	for i := range found {
		g := &found[i]
		if g.Error != "" && g.State == "Unknown" {
			return nil, g.Err()
		}
		if g.State == "Dead" && len(g.Partitions) == 0 {
			return nil, c.UnknownGroup(ctx, g.Name)
		}
	}
	return found, nil
}

// UnknownGroup returns the error for a group that does not exist, and suggests the most similar name.
func (c *Client) UnknownGroup(ctx context.Context, name string) *cli.Error {
	known, _ := c.GroupNames(ctx) // without names there is no suggestion
	if s := cli.Nearest(name, known); s != "" && s != name {
		return cli.Failf("group %s does not exist (did you mean %s?)", name, s)
	}
	return cli.Failf("group %s does not exist", name).WithNext("chronikctl group list")
}
