package classic

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// member is one member of a group.
type member struct {
	id         string
	instanceID string // empty for a dynamic member
	order      int64  // join order, ascending
	client     Client
	protocols  []Protocol
	assignment []byte
	isNew      bool // its first join is not answered yet, so it cannot send heartbeats

	sessionTimeout, rebalanceTimeout time.Duration

	join    *statelog.Reply[JoinResult] // its waiting JoinGroup, or nil
	sync    *statelog.Reply[SyncResult] // its waiting SyncGroup, or nil
	session statelog.Timer
	cost    int64 // last result of bytes()
}

// metadata returns the member's metadata for a protocol, or nil if it does not support it.
func (m *member) metadata(protocol string) []byte {
	for i := range m.protocols {
		if m.protocols[i].Name == protocol {
			return m.protocols[i].Metadata
		}
	}
	return nil
}

// sameProtocols reports whether the member already has these protocols.
func (m *member) sameProtocols(protocols []Protocol) bool {
	return slices.EqualFunc(m.protocols, protocols, func(a, b Protocol) bool {
		return a.Name == b.Name && string(a.Metadata) == string(b.Metadata)
	})
}

// bytes estimates the member's memory use.
func (m *member) bytes() int64 {
	n := memberOverhead + len(m.id) + len(m.instanceID) + len(m.client.ID) + len(m.client.Host) + len(m.assignment)
	return int64(n + protocolBytes(m.protocols))
}

// protocolBytes estimates the memory of a member's protocols.
func protocolBytes(protocols []Protocol) (n int) {
	for i := range protocols {
		n += protocolOverhead + len(protocols[i].Name) + len(protocols[i].Metadata)
	}
	return n
}

const (
	// memberOverhead includes the tables that the first member makes its group allocate.
	memberOverhead   = 1400
	protocolOverhead = 100
)

// Group is the membership of one classic group.
type Group struct {
	cfg     *Config
	journal *statelog.Journal // only its time and timers
	host    Host

	id           string
	state        State
	sinceMs      int64 // wall clock time of the last state change
	fromEmpty    bool  // in PreparingRebalance: the group was Empty before, and the initial delay is running
	newMember    bool  // in the initial delay: a member has joined since the delay was last extended
	generation   int32
	protocolType string // empty for a simple group, which only stores offsets
	protocol     string // of the current generation
	leader       string

	members     map[string]*member
	static      map[string]string          // instance id -> member id
	pending     map[string]*statelog.Timer // member ids returned with ErrMemberIDRequired that have not joined yet
	pendingSync map[string]struct{}        // members of the generation that have not sent SyncGroup
	joining     int                        // number of members with a waiting JoinGroup
	supported   map[string]int             // protocol -> number of members that support it
	nextOrder   int64

	subscribed      map[string]struct{} // topics, for protocol type consumer
	subscribedKnown bool

	stored []byte // the group's metadata record as last appended, or nil

	joinTimer, syncTimer statelog.Timer
}

// ConsumerProtocol is the protocol type of consumers, whose subscriptions the coordinator can read.
const ConsumerProtocol = "consumer"

// New returns an empty group that has no record yet.
func New(id string, cfg *Config, journal *statelog.Journal, host Host) *Group {
	return &Group{cfg: cfg, journal: journal, host: host, id: id, state: Empty, sinceMs: journal.NowMs(), members: map[string]*member{},
		static: map[string]string{}, pending: map[string]*statelog.Timer{}, pendingSync: map[string]struct{}{}, supported: map[string]int{},
		subscribed: map[string]struct{}{}, subscribedKnown: true}
}

// ordered returns the members in join order.
func (g *Group) ordered() []*member {
	all := make([]*member, 0, len(g.members))
	for _, m := range g.members {
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b *member) int { return cmp.Compare(a.order, b.order) })
	return all
}

// add puts a member into the group.
func (g *Group) add(m *member, protocolType string) {
	if len(g.members) == 0 {
		g.protocolType = protocolType
	}
	if g.leader == "" {
		g.leader = m.id
	}
	g.nextOrder++
	m.order = g.nextOrder
	g.members[m.id] = m
	g.count(m.protocols, 1)
	if m.instanceID != "" {
		g.static[m.instanceID] = m.id
	}
	if m.join != nil {
		g.joining++
	}
}

// take removes a member. If it was the leader, the member that joined first becomes the leader.
func (g *Group) take(m *member) {
	delete(g.members, m.id)
	delete(g.pendingSync, m.id)
	g.count(m.protocols, -1)
	if m.instanceID != "" && g.static[m.instanceID] == m.id {
		delete(g.static, m.instanceID)
	}
	if m.join != nil {
		g.joining--
	}
	if g.leader == m.id {
		g.leader = ""
		if first := g.first(func(*member) bool { return true }); first != nil {
			g.leader = first.id
		}
	}
}

func (g *Group) count(protocols []Protocol, by int) {
	for i := range protocols {
		name := protocols[i].Name
		if g.supported[name] += by; g.supported[name] <= 0 {
			delete(g.supported, name)
		}
	}
}

// first returns the member that joined first among those that ok accepts, or nil.
func (g *Group) first(ok func(*member) bool) *member {
	var first *member
	for _, m := range g.members {
		if ok(m) && (first == nil || m.order < first.order) {
			first = m
		}
	}
	return first
}

// setJoin sets the member's waiting JoinGroup, or clears it if r is nil.
func (g *Group) setJoin(m *member, r *statelog.Reply[JoinResult]) {
	switch {
	case m.join == nil && r != nil:
		g.joining++
	case m.join != nil && r == nil:
		g.joining--
	}
	m.join = r
}

// answerJoin answers the member's waiting JoinGroup, if any.
func (g *Group) answerJoin(m *member, res JoinResult, err error) {
	if r := m.join; r != nil {
		g.setJoin(m, nil)
		r.Answer(res, err)
	}
}

// answerSync answers the member's waiting SyncGroup, if any.
func (g *Group) answerSync(m *member, res SyncResult, err error) {
	if r := m.sync; r != nil {
		m.sync = nil
		r.Answer(res, err)
	}
}

// accepts reports whether a member with these protocols can join the group.
func (g *Group) accepts(protocolType string, protocols []Protocol) bool {
	if g.state == Empty {
		return protocolType != "" && len(protocols) > 0
	}
	return g.protocolType == protocolType && slices.ContainsFunc(protocols, func(p Protocol) bool {
		return g.supported[p.Name] == len(g.members)
	})
}

// choose returns the protocol of the next generation. Each member votes for the first protocol in its list that all members support. The
// leader's order breaks ties.
func (g *Group) choose() string {
	votes := map[string]int{}
	for _, m := range g.members {
		for i := range m.protocols {
			if g.supported[m.protocols[i].Name] == len(g.members) {
				votes[m.protocols[i].Name]++
				break
			}
		}
	}
	best, most := "", 0
	for _, p := range g.members[g.leader].protocols {
		if votes[p.Name] > most {
			best, most = p.Name, votes[p.Name]
		}
	}
	return best
}

func (g *Group) allJoined() bool { return g.joining == len(g.members) && len(g.pending) == 0 }

// rebalanceTimeout returns the longest rebalance timeout of the members.
func (g *Group) rebalanceTimeout() (longest time.Duration) {
	for _, m := range g.members {
		longest = max(longest, m.rebalanceTimeout)
	}
	return longest
}

// check returns an error if the group has no such member, or if another member has taken over its instance id.
func (g *Group) check(memberID, instanceID string) error {
	if instanceID != "" {
		switch holder, ok := g.static[instanceID]; {
		case !ok:
			return ErrUnknownMember
		case holder != memberID:
			return ErrFencedInstance
		}
	}
	if g.members[memberID] == nil {
		return ErrUnknownMember
	}
	return nil
}

// refreshSubscribed recomputes the topics that the members of a consumer group are subscribed to.
func (g *Group) refreshSubscribed() {
	g.subscribed, g.subscribedKnown = map[string]struct{}{}, false
	if g.protocolType != ConsumerProtocol {
		return
	}
	for _, m := range g.members {
		if !subscribedTopics(m.metadata(g.protocol), g.subscribed) {
			clear(g.subscribed)
			return
		}
	}
	g.subscribedKnown = true
}

// Subscribes reports whether a member is subscribed to the topic. A consumer group whose subscriptions cannot be decoded counts as
// subscribed to all topics.
func (g *Group) Subscribes(topic string) bool {
	if g.subscribedKnown {
		_, ok := g.subscribed[topic]
		return ok
	}
	return g.protocolType == ConsumerProtocol
}

// roster returns the members as sent to the leader.
func (g *Group) roster() []JoinMember {
	list := make([]JoinMember, 0, len(g.members))
	for _, m := range g.ordered() {
		list = append(list, JoinMember{MemberID: m.id, InstanceID: m.instanceID, Metadata: m.metadata(g.protocol)})
	}
	return list
}

// joined returns the answer to a join of a member of the current generation.
func (g *Group) joined(m *member) JoinResult {
	res := JoinResult{MemberID: m.id, Generation: g.generation, ProtocolType: g.protocolType, Protocol: g.protocol, LeaderID: g.leader}
	if g.leader == m.id {
		res.Members = g.roster()
	}
	return res
}

func (g *Group) synced(m *member) SyncResult {
	return SyncResult{ProtocolType: g.protocolType, Protocol: g.protocol, Assignment: m.assignment}
}

// Subscriptions returns the topics that members are known to be subscribed to.
func (g *Group) Subscriptions() iter.Seq[string] { return maps.Keys(g.subscribed) }

// recost updates the memory accounting of a member after a change.
func (g *Group) recost(mem *member) {
	cost := mem.bytes()
	g.host.Account(0, 0, cost-mem.cost)
	mem.cost = cost
}

// Close answers all waiting requests with err, stops the timers and gives back what was accounted. It appends nothing.
func (g *Group) Close(err error) {
	g.journal.Timers.Cancel(&g.joinTimer)
	g.journal.Timers.Cancel(&g.syncTimer)
	for id := range g.pending {
		g.dropPending(id)
	}
	for _, mem := range g.ordered() {
		g.answerJoin(mem, JoinResult{MemberID: mem.id}, err)
		g.expel(mem, err)
	}
	g.setStored(nil)
	g.state = Dead
}
