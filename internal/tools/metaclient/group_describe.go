package metaclient

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// describeGroups reads states and members, and sorts the groups by name. Each type has a request of its own, for which the groups of the
// other types do not exist. So a group is Dead only if every request says so, and Unknown if one fails.
func (c *Client) describeGroups(ctx context.Context, names []string) ([]Group, error) {
	found := c.describeAs(ctx, ClassicGroup, names)
	if err := noneDescribed(found); err != nil {
		return nil, explainCoordinator("describe groups", err)
	}
	// Some brokers describe a consumer group as a classic one without its members.
	open := namesWhere(found, func(g *Group) bool { return g.err == nil && len(g.Members) == 0 && g.State != "Empty" })
	if len(open) > 0 {
		c.describeNewer(ctx, found, open)
	}
	c.describeHidden(ctx, found)
	groups := slices.SortedFunc(maps.Values(found), func(a, b Group) int { return cmp.Compare(a.Name, b.Name) })
	for i := range groups {
		slices.SortFunc(groups[i].Members, compareMembers)
	}
	return groups, nil
}

// explainCoordinator is like Explain, for a request to a group coordinator. One that is not available
// may stay so, for example if its partition is damaged.
func explainCoordinator(what string, err error) error {
	explained := Explain(what, err)
	var e *cli.Error
	if errors.As(explained, &e) && e.Code == cli.ExitUnreachable && e.Next == "" {
		e.Next = "chronikctl status   (shows why a coordinator is not available)"
	}
	return explained
}

// describeNewer replaces the open groups that are consumer or share groups.
func (c *Client) describeNewer(ctx context.Context, found map[string]Group, open []string) {
	dead := func(g *Group) bool { return g.State == "Dead" }
	versions, err := c.apiVersions(ctx)
	if err != nil {
		for _, n := range namesWhere(found, dead) {
			found[n] = unanswered(n, err)
		}
		return
	}
	ask := func(t GroupType, names []string) {
		for n, g := range c.describeAs(ctx, t, names) {
			if !dead(&g) && (g.err == nil || found[n].State == "Dead") {
				found[n] = g
			}
		}
	}
	if serves(versions, kmsg.ConsumerGroupDescribe, 0) {
		ask(ConsumerGroup, open)
		if serves(versions, kmsg.ShareGroupDescribe, 1) {
			ask(ShareGroup, namesWhere(found, dead))
		}
		ask(ClassicGroup, namesWhere(found, dead)) // a consumer group may have become classic between the first two requests
	}
}

// describeHidden takes the state of groups with hidden members from the list of groups.
func (c *Client) describeHidden(ctx context.Context, found map[string]Group) {
	if len(namesWhere(found, func(g *Group) bool { return g.MembersHidden })) == 0 {
		return
	}
	listed, _ := c.listGroupsOnce(ctx) // the state of a group that is not listed stays Unknown
	for _, l := range listed {
		if g := found[l.Name]; g.MembersHidden {
			g.State = l.State
			found[l.Name] = g
		}
	}
}

func namesWhere(groups map[string]Group, matches func(*Group) bool) (names []string) {
	for n, g := range groups {
		if matches(&g) {
			names = append(names, n)
		}
	}
	return names
}

// noneDescribed returns an error if for every group the request was denied or not answered.
func noneDescribed(groups map[string]Group) (err error) {
	for _, g := range groups {
		if g.Error != noAnswer && !isDenied(g.err) {
			return nil
		}
		err = g.err
	}
	return err
}

// compareMembers puts static members first.
func compareMembers(a, b GroupMember) int {
	if (a.InstanceID == "") != (b.InstanceID == "") {
		return cmp.Compare(b.InstanceID, a.InstanceID)
	}
	return cmp.Or(cmp.Compare(a.InstanceID, b.InstanceID), cmp.Compare(a.ID, b.ID))
}

// describeAs sends the request for one type, and returns a group for every name. Groups of other types are Dead.
func (c *Client) describeAs(ctx context.Context, t GroupType, names []string) map[string]Group {
	found := make(map[string]Group, len(names))
	if len(names) == 0 {
		return found
	}
	var req kmsg.Request = &kmsg.DescribeGroupsRequest{Groups: names}
	switch t {
	case ConsumerGroup:
		req = &kmsg.ConsumerGroupDescribeRequest{Groups: names}
	case ShareGroup:
		req = &kmsg.ShareGroupDescribeRequest{GroupIDs: names}
	}
	for _, n := range names {
		found[n] = unanswered(n, errNotInResponse)
	}
	for _, shard := range c.askCoordinators(ctx, req) {
		for _, g := range groupsIn(shard) {
			found[g.Name] = g
		}
	}
	return found
}

var errNotInResponse = errors.New("missing from the cluster's response")

// askCoordinators sends a request about groups to their coordinators. If a part gets no answer, it repeats the request once with a new
// client. The library keeps a coordinator that refuses connections, and refuses an API that the broker has enabled since it connected.
func (c *Client) askCoordinators(ctx context.Context, req kmsg.Request) []kgo.ResponseShard {
	shards := c.kafka.RequestSharded(ctx, req)
	failed := func(s kgo.ResponseShard) bool { return s.Err != nil && !errors.As(s.Err, new(*kerr.Error)) }
	if ctx.Err() != nil || !slices.ContainsFunc(shards, failed) {
		return shards
	}
	fresh, err := c.With()
	if err != nil {
		return shards
	}
	defer CloseWithin(fresh.Close)
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	kept := slices.DeleteFunc(slices.Clone(shards), failed)
	for _, s := range shards {
		if failed(s) {
			again := []kgo.ResponseShard{s}
			if ctx.Err() == nil {
				again = fresh.RequestSharded(ctx, s.Req)
			}
			kept = append(kept, again...)
		}
	}
	return kept
}

// groupsIn returns the groups of one coordinator's part of a request.
func groupsIn(shard kgo.ResponseShard) (groups []Group) {
	if shard.Err != nil {
		for _, n := range askedGroups(shard.Req) {
			groups = append(groups, unanswered(n, shard.Err))
		}
		return groups
	}
	switch resp := shard.Resp.(type) {
	case *kmsg.DescribeGroupsResponse:
		for i := range resp.Groups {
			groups = append(groups, classicGroup(&resp.Groups[i]))
		}
	case *kmsg.ConsumerGroupDescribeResponse:
		for i := range resp.Groups {
			groups = append(groups, consumerGroup(&resp.Groups[i]))
		}
	case *kmsg.ShareGroupDescribeResponse:
		for i := range resp.Groups {
			groups = append(groups, shareGroup(&resp.Groups[i]))
		}
	}
	for i := range groups {
		groups[i].Coordinator = shard.Meta.NodeID
	}
	return groups
}

func askedGroups(req kmsg.Request) []string {
	switch req := req.(type) {
	case *kmsg.DescribeGroupsRequest:
		return req.Groups
	case *kmsg.ConsumerGroupDescribeRequest:
		return req.Groups
	case *kmsg.ShareGroupDescribeRequest:
		return req.GroupIDs
	}
	return nil
}

// noAnswer is the Error of a group whose part of a request has failed.
const noAnswer = "its coordinator did not answer"

func unanswered(name string, err error) Group {
	g := Group{Name: name, State: "Unknown", Coordinator: -1, Members: []GroupMember{}, Error: noAnswer, err: err}
	if isDenied(err) {
		g.Error = Cause(err)
	}
	return g
}

// describedGroup returns a group without its members, and whether the response describes it.
func describedGroup(t GroupType, name, state string, code int16) (g Group, described bool) {
	g = Group{Name: name, State: "Unknown", Members: []GroupMember{}}
	switch err := kerr.ErrorForCode(code); {
	case errors.Is(err, kerr.GroupIDNotFound), err == nil && state == "Dead",
		errors.Is(err, kerr.UnsupportedVersion) && t != ClassicGroup: // Kafka, with the type disabled
		g.State = "Dead"
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		g.Type, g.Protocol, g.MembersHidden = t, string(t), true
	case err != nil:
		g.Error, g.err = Cause(err), err
	default:
		g.Type, g.Protocol, g.State, described = t, string(t), state, true
	}
	return g, described
}

func classicGroup(d *kmsg.DescribeGroupsResponseGroup) Group {
	g, described := describedGroup(ClassicGroup, d.Group, d.State, d.ErrorCode)
	if !described {
		return g
	}
	g.Protocol, g.Assignor = d.ProtocolType, d.Protocol
	for _, m := range d.Members {
		member := GroupMember{ID: m.MemberID, InstanceID: deref(m.InstanceID), ClientID: m.ClientID, Host: m.ClientHost, Type: ClassicGroup, Assignment: Assignment{}}
		if d.ProtocolType == "consumer" {
			// Clients write these, and both are empty during a rebalance. What could be read is shown.
			var joined kmsg.ConsumerMemberMetadata
			var assigned kmsg.ConsumerMemberAssignment
			_, _ = joined.ReadFrom(m.ProtocolMetadata), assigned.ReadFrom(m.MemberAssignment)
			member.Topics, member.Rack = joined.Topics, deref(joined.Rack)
			for _, t := range assigned.Topics {
				member.Assignment.add(t.Topic, t.Partitions)
			}
		}
		g.Members = append(g.Members, member)
	}
	return g
}

func consumerGroup(d *kmsg.ConsumerGroupDescribeResponseGroup) Group {
	g, described := describedGroup(ConsumerGroup, d.Group, d.State, d.ErrorCode)
	if !described {
		return g
	}
	g.Assignor, g.Epoch, g.AssignmentEpoch = d.AssignorName, new(d.Epoch), new(d.AssignmentEpoch)
	types := map[int8]GroupType{0: ClassicGroup, 1: ConsumerGroup} // -1 before version 1
	for _, m := range d.Members {
		member := GroupMember{ID: m.MemberID, InstanceID: deref(m.InstanceID), ClientID: m.ClientID, Host: m.ClientHost, Type: types[m.MemberType],
			Epoch: new(m.MemberEpoch), Rack: deref(m.RackID), Topics: m.SubscribedTopics, Regex: deref(m.SubscribedTopicRegex), Assignment: Assignment{}, Target: Assignment{}}
		for _, t := range m.Assignment.TopicPartitions {
			member.Assignment.add(t.Topic, t.Partitions)
		}
		for _, t := range m.TargetAssignment.TopicPartitions {
			member.Target.add(t.Topic, t.Partitions)
		}
		g.Members = append(g.Members, member)
	}
	return g
}

func shareGroup(d *kmsg.ShareGroupDescribeResponseGroup) Group {
	g, described := describedGroup(ShareGroup, d.GroupID, d.GroupState, d.ErrorCode)
	if !described {
		return g
	}
	g.Assignor, g.Epoch, g.AssignmentEpoch = d.Assignor, new(d.GroupEpoch), new(d.AssignmentEpoch)
	for _, m := range d.Members {
		member := GroupMember{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost, Type: ShareGroup, Epoch: new(m.MemberEpoch), Rack: deref(m.RackID),
			Topics: m.SubscribedTopicNames, Assignment: Assignment{}}
		for _, t := range m.Assignment.TopicPartitions {
			member.Assignment.add(t.Topic, t.Partitions)
		}
		g.Members = append(g.Members, member)
	}
	return g
}

// GroupWithOffsets returns one group with its members and offsets, but without its lag. A group that does not exist has the state Dead.
func (c *Client) GroupWithOffsets(ctx context.Context, name string) (*Group, error) {
	groups, err := c.describeGroups(ctx, []string{name})
	if err != nil {
		return nil, err
	}
	c.readOffsets(ctx, groups)
	return &groups[0], groups[0].Err()
}
