package metaclient

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// GroupType is the protocol between a group and its coordinator, as ListGroups names it.
type GroupType string

// The types of groups. A group can change between classic and consumer, and keeps its committed offsets.
const (
	ClassicGroup  GroupType = "classic"
	ConsumerGroup GroupType = "consumer" // KIP-848
	ShareGroup    GroupType = "share"    // KIP-932
)

// GroupTypeNames returns the values that ParseGroupType accepts.
func GroupTypeNames() []string {
	return []string{string(ClassicGroup), string(ConsumerGroup), string(ShareGroup)}
}

// ParseGroupType parses the value of a flag, in any case.
func ParseGroupType(flag, value string) (GroupType, error) {
	if name := strings.ToLower(value); slices.Contains(GroupTypeNames(), name) {
		return GroupType(name), nil
	}
	return "", cli.Usagef("%s %q: must be classic, consumer or share", flag, value)
}

// Excludes reports whether a group of one type can never become one of the other. The empty type, of a group that does not exist, excludes none.
func (t GroupType) Excludes(other GroupType) bool {
	return t != "" && other != "" && (t == ShareGroup) != (other == ShareGroup)
}

// ListedGroup is what a list says about a group.
type ListedGroup struct {
	Name  string
	Type  GroupType
	State string // empty before Kafka 2.6
}

// ListGroups returns the classic, consumer and share groups, sorted by name. If some nodes do not respond, it returns those of the others
// with an error.
func (c *Client) ListGroups(ctx context.Context) ([]ListedGroup, error) {
	var listed []ListedGroup
	within, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	err := Retry(within, func() (err error) {
		listed, err = c.listGroupsOnce(ctx)
		return err
	})
	if err == nil {
		_, err = c.coordinatorsOffline(ctx, metadata.OffsetsTopic)
	}
	return listed, Explain("list groups", err)
}

func (c *Client) listGroupsOnce(ctx context.Context) (listed []ListedGroup, failure error) {
	for _, shard := range c.kafka.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		if shard.Err != nil {
			failure = shard.Err
			continue
		}
		resp := shard.Resp.(*kmsg.ListGroupsResponse)
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			failure = err
			continue
		}
		for _, g := range resp.Groups {
			t := GroupType(strings.ToLower(g.GroupType))
			if t == "" { // before version 5
				t = ClassicGroup
			}
			if slices.Contains(GroupTypeNames(), string(t)) { // Kafka also has streams groups
				listed = append(listed, ListedGroup{Name: g.Group, Type: t, State: g.GroupState})
			}
		}
	}
	slices.SortFunc(listed, func(a, b ListedGroup) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(listed, func(a, b ListedGroup) bool { return a.Name == b.Name }), failure // two nodes list a group that is moving
}

// GroupNames returns the names of the groups that ListGroups returns, and its error.
func (c *Client) GroupNames(ctx context.Context) ([]string, error) {
	listed, err := c.ListGroups(ctx)
	names := make([]string, len(listed))
	for i, g := range listed {
		names[i] = g.Name
	}
	return names, err
}

// RequireGroupType returns an error unless the cluster runs groups of a type.
func (c *Client) RequireGroupType(ctx context.Context, t GroupType) error {
	if t == ClassicGroup {
		return nil
	}
	key, feature, version, what := kmsg.ConsumerGroupHeartbeat, "group.version", metadata.ConsumerGroupVersion, "groups of the consumer protocol"
	if t == ShareGroup {
		key, feature, version, what = kmsg.ShareGroupHeartbeat, "share.version", metadata.ShareGroupVersion, "share groups"
	}
	versions, err := c.apiVersions(ctx)
	if err != nil {
		return Explain("ask whether the cluster has "+what, err)
	}
	if serves(versions, key, 1) && !disabled(versions, feature) { // version 0 was a preview
		return nil
	}
	if _, isChronik := c.Visibility(ctx); isChronik {
		return cli.Failf("this cluster has no %s: they need metadata.version %d", what, version).WithNext("%s", cli.Ctl("cluster upgrade").With("--plan"))
	}
	return cli.Failf("this cluster has no %s: Chronik needs metadata.version %d for them, and Kafka the feature %s", what, version, feature)
}

// apiVersions asks a broker what it serves now. The client library remembers what it served when the connection was opened.
func (c *Client) apiVersions(ctx context.Context) (*kmsg.ApiVersionsResponse, error) {
	answer, err := c.askAny(ctx, func() kmsg.Request { return VersionsRequest() })
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.ApiVersionsResponse)
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

func serves(versions *kmsg.ApiVersionsResponse, key kmsg.Key, version int16) bool {
	return slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key.Int16() && k.MaxVersion >= version })
}

// disabled reports whether the broker knows a feature that the cluster has not enabled. Kafka advertises its APIs all the same.
func disabled(versions *kmsg.ApiVersionsResponse, feature string) bool {
	known := slices.ContainsFunc(versions.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool { return f.Name == feature })
	return known && !slices.ContainsFunc(versions.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == feature && f.MaxVersionLevel > 0
	})
}

// CheckName returns an error for a blank name, which only a classic group may have.
func (t GroupType) CheckName(name string) error {
	if (t == ConsumerGroup || t == ShareGroup) && strings.TrimSpace(name) == "" {
		return cli.Usagef("the name of a %s group must not be blank", t)
	}
	return nil
}
