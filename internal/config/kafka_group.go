package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// Names of the group settings that the code uses. Those with a default for all groups have it under the prefix groupPrefix.
const (
	ConsumerAssignmentIntervalMs = "consumer.assignment.interval.ms"
	ConsumerHeartbeatIntervalMs  = "consumer.heartbeat.interval.ms"
	ConsumerSessionTimeoutMs     = "consumer.session.timeout.ms"
	ShareAssignmentIntervalMs    = "share.assignment.interval.ms"
	ShareAutoOffsetReset         = "share.auto.offset.reset"
	ShareDeliveryCountLimit      = "share.delivery.count.limit"
	ShareHeartbeatIntervalMs     = "share.heartbeat.interval.ms"
	ShareIsolationLevel          = "share.isolation.level"
	ShareLockDurationMs          = "share.record.lock.duration.ms"
	ShareMaxRecordLocks          = "share.partition.max.record.locks"
	ShareRenewEnable             = "share.renew.acknowledge.enable"
	ShareSessionTimeoutMs        = "share.session.timeout.ms"
)

// Names of the broker settings for consumer groups and share groups that the code uses.
const (
	ConsumerAssignors       = "group.consumer.assignors"
	ConsumerMaxSize         = "group.consumer.max.size"
	ConsumerMigrationPolicy = "group.consumer.migration.policy"
	RebalanceProtocols      = "group.coordinator.rebalance.protocols"
	ShareAssignors          = "group.share.assignors"
	ShareMaxSessions        = "group.share.max.share.sessions"
	ShareMaxSize            = "group.share.max.size"
	ShareTopicMinISR        = "share.coordinator.state.topic.min.isr"
	ShareTopicPartitions    = "share.coordinator.state.topic.num.partitions"
	ShareTopicReplication   = "share.coordinator.state.topic.replication.factor"
	ShareTopicSegmentBytes  = "share.coordinator.state.topic.segment.bytes"
	ShareUpdatesPerSnapshot = "share.coordinator.snapshot.update.records.per.snapshot"
	ShareWriteTimeoutMs     = "share.coordinator.write.timeout.ms"
)

const (
	groupPrefix = "group."
	noStreams   = "streams groups are not supported"
)

// span is the default of a number, with its least and greatest value; 0 for no greatest.
type span struct{ value, least, most int64 }

// bounded is a number that each group may set. Three broker settings give its default, minimum and maximum: for share.x, they are
// group.share.x, group.share.min.x and group.share.max.x.
type bounded struct {
	name                       string
	fallback, minimum, maximum span
	dynamic                    bool // the default can be changed at run time
	doc                        string
}

const (
	assignmentDoc = "The least time between two computations of the assignment."
	heartbeatDoc  = "How often members send heartbeats while the group is stable."
	sessionDoc    = "A member without a heartbeat for this long is removed."
)

var boundedSettings = []bounded{
	{ConsumerAssignmentIntervalMs, span{1000, 0, 0}, span{0, 0, 0}, span{15000, 0, 0}, true, assignmentDoc},
	{ConsumerHeartbeatIntervalMs, span{5000, 1, 0}, span{5000, 1, 0}, span{15000, 1, 0}, false, heartbeatDoc},
	{ConsumerSessionTimeoutMs, span{45000, 1, 0}, span{45000, 1, 0}, span{60000, 1, 0}, false, sessionDoc},
	{ShareAssignmentIntervalMs, span{1000, 0, 0}, span{0, 0, 0}, span{15000, 0, 0}, true, assignmentDoc},
	{ShareDeliveryCountLimit, span{5, 2, 10}, span{2, 2, 5}, span{10, 5, 25}, false, "How often a record is delivered before it is given up."},
	{ShareHeartbeatIntervalMs, span{5000, 1, 0}, span{5000, 1, 0}, span{15000, 1, 0}, false, heartbeatDoc},
	{ShareMaxRecordLocks, span{2000, 100, 10000}, span{100, 100, 2000}, span{4000, 2000, 10000}, false, "How many records of a partition may be in flight."},
	{ShareLockDurationMs, span{30000, 1000, 3600000}, span{15000, 1000, 30000}, span{60000, 30000, 3600000}, false,
		"How long a member has to acknowledge a record before it is delivered again."},
	{ShareSessionTimeoutMs, span{45000, 1, 0}, span{45000, 1, 0}, span{60000, 1, 0}, false, sessionDoc},
}

// limitName returns the name of the broker setting with the minimum or maximum of a group setting; which is "min" or "max".
func limitName(name, which string) string {
	return groupPrefix + strings.Replace(name, ".", "."+which+".", 1)
}

func (s span) setting(name, doc string) Setting {
	n := number(name, TypeInt, s.value, s.least, doc)
	if s.most > 0 {
		return n.atMost(float64(s.most))
	}
	return n
}

// groupSettings are all group settings, sorted by name.
var groupSettings = func() []Setting {
	streams := func(name string, value, least int64) Setting {
		return number(name, TypeInt, value, least, noStreams).noEffect().synonym(groupPrefix + name)
	}
	all := []Setting{
		word(ShareAutoOffsetReset, "latest", nil, "Where the group starts in a partition: earliest, latest, or by_duration: and an ISO 8601 duration, such as by_duration:PT1H.").checked(checkOffsetReset).allowing("earliest, latest, by_duration:PnDTnHnMn.nS"),
		word(ShareIsolationLevel, "read_uncommitted", []string{"read_committed", "read_uncommitted"}, "Whether the group skips the records of aborted transactions and waits for open ones."),
		boolean(ShareRenewEnable, true, "Whether members may renew their locks."),
		streams("streams.assignment.interval.ms", 1000, 0),
		streams("streams.heartbeat.interval.ms", 5000, 1),
		streams("streams.initial.rebalance.delay.ms", 3000, 0),
		streams("streams.num.standby.replicas", 0, 0),
		streams("streams.session.timeout.ms", 45000, 1),
	}
	for _, b := range boundedSettings {
		limits := fmt.Sprintf("%s (%d) to %s (%d)", limitName(b.name, "min"), b.minimum.value, limitName(b.name, "max"), b.maximum.value)
		all = append(all, number(b.name, TypeInt, b.fallback.value, b.fallback.least, b.doc).synonym(groupPrefix+b.name).allowing(limits))
	}
	return sorted(all)
}()

// groupBrokerSettings returns the broker settings for consumer groups and share groups.
func groupBrokerSettings() []Setting {
	all := []Setting{
		list(ConsumerAssignors, "uniform,range", nil, "The assignors that consumer groups may use. The first is the default.").checked(checkAssignors("uniform", "range")).allowing("a list of uniform, range").readOnly(),
		number(ConsumerMaxSize, TypeInt, math.MaxInt32, 1, "The maximum number of members of a consumer group.").readOnly(),
		word(ConsumerMigrationPolicy, "bidirectional", nil, "Whether a group with members may change from the classic to the consumer protocol (upgrade), back (downgrade), both (bidirectional) or neither (disabled).").checked(checkMigrationPolicy).allowing("bidirectional, upgrade, downgrade, disabled").readOnly(),
		list(RebalanceProtocols, "classic,consumer,streams", []string{"classic", "consumer", "share", "streams"}, "Without consumer, clients cannot use group.protocol=consumer. The list must have classic; share and streams change nothing.").checked(checkProtocols).readOnly(),
		list(ShareAssignors, "simple", nil, "The assignor of share groups. There is only this one.").checked(checkAssignors("simple")).allowing("simple").readOnly(),
		number(ShareMaxSessions, TypeInt, 2000, 1, "The maximum number of share sessions of a broker: one for each share consumer that fetches from it.").readOnly(),
		number(ShareMaxSize, TypeInt, 200, 1, "The maximum number of members of a share group.").atMost(1000).readOnly(),
		number(ShareUpdatesPerSnapshot, TypeInt, 500, 0, "After how many updates the whole state of a share partition is written.").atMost(500).readOnly(),
		number(ShareTopicMinISR, TypeShort, 2, 1, "The min.insync.replicas with which __share_group_state is created; if not set, that of the cluster applies.").null().readOnly(),
		number(ShareTopicPartitions, TypeInt, 50, 1, "Partitions of __share_group_state.").atMost(10_000).readOnly(),
		number(ShareTopicReplication, TypeShort, 3, 1, "Replicas of __share_group_state; if not set, three or the number of brokers, whichever is smaller.").readOnly(),
		number(ShareTopicSegmentBytes, TypeInt, 104857600, 1<<20, "The segment size of __share_group_state.").readOnly(),
		number(ShareWriteTimeoutMs, TypeInt, 5000, 1, "How long a write to __share_group_state waits for the replicas.").readOnly(),
	}
	for _, b := range boundedSettings {
		fallback := b.fallback.setting(groupPrefix+b.name, "The default of "+b.name+" for groups that do not set it. "+b.doc)
		fallback.ReadOnly, fallback.wasStatic = !b.dynamic, b.dynamic
		all = append(all, fallback,
			b.minimum.setting(limitName(b.name, "min"), "The least "+b.name+" of any group.").readOnly(),
			b.maximum.setting(limitName(b.name, "max"), "The greatest "+b.name+" of any group.").readOnly())
	}
	return all
}

func sorted(tables ...[]Setting) []Setting {
	all := slices.Concat(tables...)
	slices.SortFunc(all, func(a, b Setting) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// assignorName returns the short name of an assignor, which may be given as the name of Kafka's class.
func assignorName(name string) string {
	if class, ok := strings.CutPrefix(name, "org.apache.kafka.coordinator.group.assignor."); ok {
		return strings.ToLower(strings.TrimSuffix(class, "Assignor"))
	}
	return name
}

func checkAssignors(known ...string) func(string) error {
	return func(v string) error {
		if names := SplitList(v); len(names) == 0 || slices.ContainsFunc(names, func(n string) bool { return !slices.Contains(known, assignorName(n)) }) {
			return fmt.Errorf("expected %s; Java classes cannot be loaded", strings.Join(known, " or "))
		}
		return nil
	}
}

func checkMigrationPolicy(v string) error {
	if !slices.Contains([]string{"bidirectional", "upgrade", "downgrade", "disabled"}, strings.ToLower(v)) {
		return errors.New("expected bidirectional, upgrade, downgrade or disabled")
	}
	return nil
}

func checkProtocols(v string) error {
	if !slices.Contains(SplitList(v), "classic") {
		return errors.New("the classic protocol cannot be disabled")
	}
	return nil
}

func checkOffsetReset(v string) error {
	_, err := ParseOffsetReset(v)
	return err
}

// GroupSettings returns the group settings, sorted by name. The slice is read-only.
func GroupSettings() []Setting { return groupSettings }

// GroupSetting returns the description of a group setting, or nil.
func GroupSetting(name string) *Setting { return find(groupSettings, name) }

// NormalizeGroup validates a group setting by itself and returns it as Kafka would print it. See CheckGroup for the limits of the broker.
func NormalizeGroup(name, value string) (string, error) {
	s := GroupSetting(name)
	if s == nil {
		return "", fmt.Errorf("%w: Unknown group config name: %s", ErrUnknownSetting, name)
	}
	return s.Normalize(value)
}
