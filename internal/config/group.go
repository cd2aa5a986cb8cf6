package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Group has the effective settings of one group id, for each kind of group that may use it.
type Group struct {
	Consumer ConsumerGroup
	Share    ShareGroup
}

// ConsumerGroup has the settings of a group of the consumer protocol.
type ConsumerGroup struct {
	// Enabled is whether group.coordinator.rebalance.protocols allows such groups.
	Enabled bool
	// HeartbeatInterval is less than SessionTimeout.
	SessionTimeout, HeartbeatInterval, AssignmentInterval time.Duration
	MaxSize                                               int
	// Assignors are the names of those that members may choose. The first is the default.
	Assignors []string
	// Upgrade and Downgrade are whether a group with members may be converted from and to the classic protocol.
	Upgrade, Downgrade bool
}

// ShareGroup has the settings of a share group.
type ShareGroup struct {
	// HeartbeatInterval is less than SessionTimeout.
	SessionTimeout, HeartbeatInterval, AssignmentInterval time.Duration
	LockDuration                                          time.Duration
	// MaxLocks limits the records in flight of each partition.
	MaxSize, DeliveryLimit, MaxLocks int
	Reset                            OffsetReset
	ReadCommitted, Renew             bool
}

// GroupOf returns the effective settings of the group whose own are l.Group. A value beyond this broker's limits counts as the limit: it
// was checked against those of the controller, or against earlier ones.
func GroupOf(l Layers) Group {
	policy := strings.ToLower(BrokerString(ConsumerMigrationPolicy, l))
	c := ConsumerGroup{
		Enabled:            slices.Contains(SplitList(BrokerString(RebalanceProtocols, l)), "consumer"),
		AssignmentInterval: groupDuration(ConsumerAssignmentIntervalMs, l),
		MaxSize:            int(BrokerInt(ConsumerMaxSize, l)),
		Assignors:          assignorNames(ConsumerAssignors, l),
		Upgrade:            policy == "bidirectional" || policy == "upgrade",
		Downgrade:          policy == "bidirectional" || policy == "downgrade",
	}
	c.SessionTimeout, c.HeartbeatInterval = session(ConsumerSessionTimeoutMs, ConsumerHeartbeatIntervalMs, l)
	s := ShareGroup{
		AssignmentInterval: groupDuration(ShareAssignmentIntervalMs, l),
		LockDuration:       groupDuration(ShareLockDurationMs, l),
		MaxSize:            int(BrokerInt(ShareMaxSize, l)),
		DeliveryLimit:      int(groupInt(ShareDeliveryCountLimit, l)),
		MaxLocks:           int(groupInt(ShareMaxRecordLocks, l)),
		ReadCommitted:      groupString(ShareIsolationLevel, l) == "read_committed",
		Renew:              groupString(ShareRenewEnable, l) == "true",
	}
	s.SessionTimeout, s.HeartbeatInterval = session(ShareSessionTimeoutMs, ShareHeartbeatIntervalMs, l)
	s.Reset, _ = ParseOffsetReset(groupString(ShareAutoOffsetReset, l)) // values in the layers are normalized
	return Group{c, s}
}

// GroupValue returns the value of a group setting, which is never nil, and its source. It does not apply the broker's limits.
func GroupValue(s *Setting, l Layers) (*string, ValueSource) {
	if v, ok := l.Group[s.Name]; ok {
		return &v, SourceGroup
	}
	if v, _, source := first(s.Synonyms, &l); v != nil {
		return v, source
	}
	return s.Default, SourceDefault
}

// GroupValues returns all values of a group setting: the group's own, those of the corresponding broker setting, and the default.
func GroupValues(s *Setting, l Layers) []Value {
	var values []Value
	if v, ok := l.Group[s.Name]; ok {
		values = append(values, Value{s.Name, &v, SourceGroup})
	}
	values = append(values, brokerValues(s.Synonyms, l)...)
	if len(values) > 0 && values[len(values)-1].Source == SourceDefault {
		return values
	}
	name := s.Name
	if len(s.Synonyms) > 0 {
		name = s.Synonyms[0].Name
	}
	return append(values, Value{name, s.Default, SourceDefault})
}

func groupString(name string, l Layers) string {
	v, _ := GroupValue(GroupSetting(name), l)
	return *v
}

// limitNames has the names of the minimum and the maximum of each bounded setting.
var limitNames = func() map[string][2]string {
	names := map[string][2]string{}
	for _, b := range boundedSettings {
		names[b.name] = [2]string{limitName(b.name, "min"), limitName(b.name, "max")}
	}
	return names
}()

// groupInt returns the value of a bounded setting within the broker's limits.
func groupInt(name string, l Layers) int64 {
	n, _ := strconv.ParseInt(groupString(name, l), 10, 64)
	limits := limitNames[name]
	return min(max(n, BrokerInt(limits[0], l)), BrokerInt(limits[1], l))
}

func groupDuration(name string, l Layers) time.Duration {
	return time.Duration(groupInt(name, l)) * time.Millisecond
}

// session returns a session timeout and a heartbeat interval that keeps the session alive, even if one of them is the group's and the other
// a default that has changed since.
func session(timeoutName, intervalName string, l Layers) (timeout, interval time.Duration) {
	timeout, interval = groupDuration(timeoutName, l), groupDuration(intervalName, l)
	if interval >= timeout {
		interval = timeout / 3
	}
	return timeout, interval
}

func assignorNames(setting string, l Layers) []string {
	var names []string
	for _, n := range SplitList(BrokerString(setting, l)) {
		if n = assignorName(n); !slices.Contains(names, n) {
			names = append(names, n)
		}
	}
	return names
}

// sessionSettings are the pairs of session timeout and heartbeat interval.
var sessionSettings = [...][2]string{{ConsumerSessionTimeoutMs, ConsumerHeartbeatIntervalMs}, {ShareSessionTimeoutMs, ShareHeartbeatIntervalMs}}

// CheckGroup returns an error unless the normalized settings in l.Group are within the broker's limits and agree with each other.
func CheckGroup(l Layers) error {
	for _, b := range boundedSettings {
		if v, ok := l.Group[b.name]; ok {
			if _, err := checkLimits(b.name, b.name, v, l); err != nil {
				return fmt.Errorf("%w: %w", ErrInvalidValue, err)
			}
		}
	}
	for _, pair := range sessionSettings {
		if groupInt(pair[0], l) <= groupInt(pair[1], l) {
			return fmt.Errorf("%w: %s must be greater than %s", ErrInvalidValue, pair[0], pair[1])
		}
	}
	return nil
}

// CheckGroupDefault returns an error if a broker setting is the default of a group setting, and its normalized value is beyond the limits.
func CheckGroupDefault(name, value string, l Layers) error {
	of, ok := strings.CutPrefix(name, groupPrefix)
	if _, limited := limitNames[of]; !ok || !limited {
		return nil
	}
	if _, err := checkLimits(of, name, value, l); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalidValue, err)
	}
	return nil
}

// checkLimits compares a value with the limits of a bounded setting, and returns the name of the limit that it exceeds. shown is the name
// under which the value was set.
func checkLimits(name, shown, value string, l Layers) (string, error) {
	n, _ := strconv.ParseInt(value, 10, 64)
	limits := limitNames[name]
	if least := BrokerInt(limits[0], l); n < least {
		return limits[0], fmt.Errorf("%s must be greater than or equal to %s, which is %d", shown, limits[0], least)
	}
	if most := BrokerInt(limits[1], l); n > most {
		return limits[1], fmt.Errorf("%s must be less than or equal to %s, which is %d", shown, limits[1], most)
	}
	return "", nil
}

// checkGroupDefaults returns an error if the defaults and limits for groups that the node is started with contradict each other.
func (c *Config) checkGroupDefaults() error {
	l := Layers{Static: c.Kafka}
	contradiction := func(name, other string, err error) error {
		if _, set := c.Kafka[name]; !set {
			name = other
		}
		return c.where(kafkaPrefix+name, fmt.Errorf("%w: %w", ErrContradiction, err))
	}
	for _, b := range boundedSettings {
		name := groupPrefix + b.name
		if limit, err := checkLimits(b.name, name, BrokerString(name, l), l); err != nil {
			return contradiction(name, limit, err)
		}
	}
	for _, pair := range sessionSettings {
		if timeout, interval := groupPrefix+pair[0], groupPrefix+pair[1]; BrokerInt(interval, l) >= BrokerInt(timeout, l) {
			return contradiction(interval, timeout, fmt.Errorf("%s must be less than %s", interval, timeout))
		}
	}
	return nil
}
