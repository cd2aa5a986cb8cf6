package classic

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Versions of the stored format: those that Kafka 4.3 writes and its tools print.
const (
	// KeyType is the number with which the key of a group's record begins.
	KeyType      = 2
	valueVersion = 3
)

// Key returns the key of a group's record.
func Key(group string) []byte {
	k := kmsg.GroupMetadataKey{Version: KeyType, Group: group}
	return k.AppendTo(make([]byte, 0, 4+len(group)))
}

// encode encodes the group with the given assignments. Members without an assignment are allowed.
func (g *Group) encode(assignments map[string][]byte) []byte {
	v := kmsg.GroupMetadataValue{Version: valueVersion, ProtocolType: g.protocolType, Generation: g.generation,
		CurrentStateTimestamp: g.sinceMs}
	if len(g.members) > 0 {
		v.Protocol, v.Leader = &g.protocol, &g.leader
	}
	for _, m := range g.ordered() {
		member := kmsg.GroupMetadataValueMember{MemberID: m.id, ClientID: m.client.ID, ClientHost: m.client.Host,
			RebalanceTimeoutMillis: millis(m.rebalanceTimeout), SessionTimeoutMillis: millis(m.sessionTimeout),
			Subscription: m.metadata(g.protocol), Assignment: assignments[m.id]}
		if m.instanceID != "" {
			member.InstanceID = &m.instanceID
		}
		v.Members = append(v.Members, member)
	}
	return v.AppendTo(nil)
}

func millis(d time.Duration) int32 { return int32(min(d.Milliseconds(), 1<<31-1)) }

// store appends the group's record.
func (g *Group) store(value []byte, then func(error)) error {
	if err := g.host.Write([]statelog.Record{{Key: Key(g.id), Value: value}}, then); err != nil {
		return err
	}
	g.setStored(value)
	return nil
}

// storeAssignments stores the group with new assignments, if the budget has room for them.
func (g *Group) storeAssignments(assignments map[string][]byte, then func(error)) error {
	value := g.encode(assignments)
	growth := len(value) - len(g.stored)
	for id, mem := range g.members {
		growth += len(assignments[id]) - len(mem.assignment)
	}
	if err := g.host.Admit(int64(growth)); err != nil {
		return err
	}
	return g.store(value, then)
}

// setStored records the group's record as it is now in the log.
func (g *Group) setStored(value []byte) {
	account := func(sign int64) {
		if g.stored != nil {
			bytes := sign * int64(len(g.stored)+len(g.id)+4+statelog.RecordOverhead)
			g.host.Account(sign, bytes, bytes)
		}
	}
	account(-1)
	g.stored = value
	account(1)
}

// LiveRecords appends the group's record, if it has one, to into.
func (g *Group) LiveRecords(into []statelog.Record) []statelog.Record {
	if g.stored == nil {
		return into
	}
	return append(into, statelog.Record{Key: Key(g.id), Value: g.stored})
}

// Stored is the value of a group's record.
type Stored struct {
	bytes   []byte
	decoded kmsg.GroupMetadataValue // its slices point into bytes
}

// Decode decodes the value of a group's record, which it keeps, or returns statelog.ErrCorruptRecord.
func Decode(value []byte) (*Stored, error) {
	if len(value) < 2 {
		return nil, fmt.Errorf("value of %d bytes: %w", len(value), statelog.ErrCorruptRecord)
	}
	if v := binary.BigEndian.Uint16(value); v > valueVersion { // kmsg's decoder does not bound the tagged fields of newer versions
		return nil, fmt.Errorf("value version %d: %w", v, statelog.ErrCorruptRecord)
	}
	s := &Stored{bytes: value}
	if err := s.decoded.ReadFrom(value); err != nil {
		return nil, fmt.Errorf("%w (%w)", statelog.ErrCorruptRecord, err)
	}
	return s, nil
}

// Restore gives a new group the state of its record, in which it is empty or stable. The sessions of the members start now.
func (g *Group) Restore(stored *Stored) {
	defer g.refreshSubscribed()
	g.setStored(stored.bytes)
	v := &stored.decoded
	g.generation, g.protocolType = v.Generation, v.ProtocolType
	if v.Version >= 2 {
		g.sinceMs = v.CurrentStateTimestamp
	}
	if len(v.Members) == 0 || v.Protocol == nil {
		return
	}
	g.state, g.protocol = Stable, *v.Protocol
	for i := range v.Members {
		mem := restoreMember(&v.Members[i], v.Version, g.protocol)
		if g.members[mem.id] != nil || (mem.instanceID != "" && g.static[mem.instanceID] != "") {
			g.cfg.Logger.Warn("stored group lists a member twice", "group", g.id, "member", mem.id)
			continue
		}
		g.adopt(mem, v.ProtocolType)
	}
	if v.Leader != nil && g.members[*v.Leader] != nil {
		g.leader = *v.Leader
	} else {
		g.Rebalance("the stored group has no leader")
	}
}

// restoreMember copies the bytes of a stored member, which would keep the whole record in memory.
func restoreMember(s *kmsg.GroupMetadataValueMember, version int16, protocol string) *member {
	mem := &member{id: s.MemberID, client: Client{ID: s.ClientID, Host: s.ClientHost}, assignment: append([]byte{}, s.Assignment...),
		protocols: []Protocol{{Name: protocol, Metadata: append([]byte{}, s.Subscription...)}}, sessionTimeout: storedTimeout(s.SessionTimeoutMillis)}
	mem.rebalanceTimeout = mem.sessionTimeout
	if version >= 1 {
		mem.rebalanceTimeout = storedTimeout(s.RebalanceTimeoutMillis)
	}
	if s.InstanceID != nil {
		mem.instanceID = *s.InstanceID
	}
	return mem
}

func storedTimeout(ms int32) time.Duration { return time.Duration(max(ms, 0)) * time.Millisecond }

// subscribedTopics adds the topics of a consumer's protocol metadata to into. All versions start with the fields of version 0.
func subscribedTopics(metadata []byte, into map[string]struct{}) bool {
	r := kbin.Reader{Src: metadata}
	_ = r.Int16() // version
	n := r.Int32()
	for ; n > 0 && r.Ok(); n-- {
		if name := r.String(); r.Ok() {
			into[name] = struct{}{}
		}
	}
	return n == 0 && r.Ok()
}
