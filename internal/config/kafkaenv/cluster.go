package kafkaenv

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/config/rendezvous"
)

// voter is an entry of controller.quorum.voters.
type voter struct {
	id int32
	address
}

// portStep separates the ports of nodes that share a host. Listeners often have neighbouring ports.
const portStep = 100

const combinedLayout = "give 1, 3 or 5 nodes KAFKA_PROCESS_ROLES=broker,controller and a listener for clients, list these in KAFKA_CONTROLLER_QUORUM_VOTERS, and remove the dedicated controllers"

func (t *translation) readVoters() error {
	v := t.take("controller.quorum.voters")
	if t.votersFrom = v; len(t.own.Peers) > 0 {
		t.ignore(v, "Chronik's own peers are set")
		return nil
	}
	entries := elements(v.value)
	if n := len(entries); v.set() && n != 1 && n != 3 && n != 5 {
		return v.refuse("it lists %d voters, and a cluster is founded by 1, 3 or 5; add or remove nodes", n)
	}
	for _, text := range entries {
		number, rest, _ := strings.Cut(text, "@")
		id, err := strconv.ParseUint(number, 10, 31)
		a, ok := parseAddress(rest)
		if err != nil || !ok || len(entries) > 1 && (a.wildcard() || a.port == 0) {
			return v.invalid("%+.200q is not a voter such as 1@kafka-1:9093", text)
		}
		if slices.ContainsFunc(t.voters, func(o voter) bool { return o.id == int32(id) || o.address == a }) {
			return v.invalid("two voters have the id or the address of %q", text)
		}
		t.voters = append(t.voters, voter{int32(id), a})
	}
	slices.SortFunc(t.voters, func(a, b voter) int { return cmp.Compare(a.id, b.id) })
	return nil
}

// ownVoter returns the entry of this node, or nil.
func (t *translation) ownVoter() *voter {
	if i := slices.IndexFunc(t.voters, func(v voter) bool { return v.id == t.nodeID }); i >= 0 {
		return &t.voters[i]
	}
	return nil
}

// clustered reports whether the node has other nodes.
func (t *translation) clustered() bool {
	return len(t.voters) > 1 || slices.ContainsFunc(t.own.Peers, func(p config.Peer) bool { return p.ID != t.nodeID })
}

// roles refuses the layouts that need a node without data. A broker that is no voter joins the voters' cluster.
func (t *translation) roles() error {
	v := t.take("process.roles")
	roles := elements(v.value)
	if slices.ContainsFunc(roles, func(r string) bool { return r != "broker" && r != "controller" }) {
		return v.invalid("%+.200q is not a list of broker and controller", v.value)
	}
	onlyBroker := v.set() && !slices.Contains(roles, "controller")
	switch outside := t.ownVoter() == nil; {
	case v.set() && !slices.Contains(roles, "broker"):
		return v.refuse("there are no dedicated controllers, because every node holds data; %s", combinedLayout)
	case len(t.own.Peers) > 0:
		t.ignore(v, "Chronik's own peers are set")
	case onlyBroker && len(t.voters) < 2:
		return v.refuse("a broker cannot use a dedicated or single controller; %s", combinedLayout)
	case onlyBroker && outside:
		t.note("%s: this node is no voter, so it waits until it is added with chronikctl cluster add-node; if the voters are dedicated controllers, %s", v.printable(), combinedLayout)
	case onlyBroker:
		return v.invalid("node %d is in %s, so it needs the role controller too", t.nodeID, t.votersFrom.printable())
	case outside && len(t.voters) > 0:
		return t.votersFrom.invalid("this node, %d, is not among the voters; correct KAFKA_NODE_ID, or set KAFKA_PROCESS_ROLES=broker to join their cluster", t.nodeID)
	}
	return nil
}

// quorumServers accepts a dynamic quorum only if it is this node alone: its list has no ids, which founders need.
func (t *translation) quorumServers() error {
	v := t.take("controller.quorum.bootstrap.servers")
	if len(t.voters) > 0 || len(t.own.Peers) > 0 {
		t.ignore(v, "the voters are listed with their ids")
		return nil
	}
	for _, text := range elements(v.value) {
		a, _ := parseAddress(text)
		ownHost := a.loopback() || a.host == t.hostname || slices.ContainsFunc(t.clients, func(l listener) bool { return l.advertised.host == a.host })
		if !ownHost || !slices.ContainsFunc(t.controllers, func(l listener) bool { return l.bind.port == a.port }) {
			return v.refuse("it names other nodes without their ids; set KAFKA_CONTROLLER_QUORUM_VOTERS=1@host:port,... on all nodes")
		}
	}
	return nil
}

// zooKeeper describes a broker that finds its peers in ZooKeeper, and makes voters of the founders that it has met there.
func (t *translation) zooKeeper() error {
	v := t.take("zookeeper.connect")
	if !v.set() || len(t.voters) > 0 || len(t.own.Peers) > 0 {
		t.ignore(v, noZooKeeper)
		return nil
	}
	founders, err := rendezvous.ReadFounders(t.dir)
	if err != nil {
		return err
	}
	b := cmp.Or(t.container.Broker, new(rendezvous.Broker))
	b.Founders = founders
	b.Connect, b.Member = v.value, rendezvous.Member{ID: t.nodeID, Address: t.interBroker.advertised.String(), Hostname: t.hostname}
	for _, name := range []string{config.OffsetsTopicReplicationFactor, config.DefaultReplicationFactor} {
		if n, _ := strconv.Atoi(t.settings[name].value); n > 1 {
			b.Sign = t.settings[name].printable() + " is " + strconv.Itoa(n)
		}
	}
	if t.nodeID >= 2 && t.nodeID <= 9 {
		b.Sign = "its id is " + strconv.Itoa(int(t.nodeID))
	}
	switch {
	case len(b.Founders) > 1:
		return t.foundersAsVoters(v, founders)
	case t.ownListeners():
		if _, err := b.Alone("Chronik's own settings give the listeners"); err != nil {
			return v.refuse("%v", err)
		}
		b.Connect = ""
		t.ignore(v, noZooKeeper+"; this node is a cluster of its own")
	case b.Founders == nil:
		t.note("%s: an empty node looks for other brokers in ZooKeeper when it starts; nothing else is kept there", v.printable())
	}
	return nil
}

// foundersAsVoters gives the founders Chronik's own port for Raft, because 9093 often belongs to a listener for clients.
func (t *translation) foundersAsVoters(from variable, founders rendezvous.Founders) error {
	ranks := map[string]int{} // of the next founder on a host
	for i, host := range founders.Hosts() {
		f, a := founders[i], address{host, mustAddress(config.DefaultRaftAddress).port + ranks[host]*portStep}
		if a.wildcard() || !validHost.MatchString(host) {
			return from.invalid("founder %d has the host %+.200q", f.ID, host)
		}
		if f.ID == t.nodeID && host == f.Hostname && host != t.hostname && host != t.interBroker.advertised.host {
			return from.refuse("the other brokers know this one as %s, and its container now has another name; set hostname: %[1]s", host)
		}
		t.voters = append(t.voters, voter{f.ID, a})
		ranks[host]++
	}
	if t.ownVoter() == nil {
		return from.refuse("the data directory belongs to one of the brokers %s, and this is broker %d; correct KAFKA_BROKER_ID", founders, t.nodeID)
	}
	t.votersFrom, t.described, t.controllers = from, true, nil
	return nil
}

// nodePorts sets the peers, and the ports that Kafka does not have.
func (t *translation) nodePorts() error {
	ranks := map[string]int{} // of the next voter on a host
	step := 0
	for _, v := range t.voters {
		if v.id == t.nodeID {
			step = ranks[v.host] * portStep
		}
		if len(t.voters) > 1 {
			t.out.Peers = append(t.out.Peers, t.peer(v, ranks[v.host]*portStep))
		}
		ranks[v.host]++
	}
	t.onLoopback("http", config.DefaultHTTPAddress, step)
	if !t.clustered() {
		t.onLoopback("bind.wal", config.DefaultWALAddress, 0)
		t.onLoopback("bind.raft", config.DefaultRaftAddress, 0)
		return nil
	}
	if !t.described {
		return nil
	}
	t.out.PeersOrigin = t.votersFrom.origin()
	return t.bindForPeers()
}

// peer returns the addresses of a voter. Raft takes the place of the controller listener. They follow from the voters alone, because all
// founders must agree on them. Clients get the addresses that a node advertises, not the one given here.
func (t *translation) peer(v voter, step int) config.Peer {
	beside := func(standard string) string {
		a := address{v.host, mustAddress(standard).port + step}
		for slices.ContainsFunc(t.voters, func(o voter) bool { return o.address == a }) {
			a.port--
		}
		return a.String()
	}
	return config.Peer{ID: v.id, Addresses: config.Addresses{Kafka: beside(config.DefaultKafkaAddress), WAL: beside(config.DefaultWALAddress), Raft: v.address.String()}}
}

// mustAddress parses one of Chronik's default addresses.
func mustAddress(standard string) address {
	a, _ := parseAddress(standard)
	return a
}

// clientOn returns the listener for clients that binds a port, or nil.
func (t *translation) clientOn(port int) *listener {
	if i := slices.IndexFunc(t.clients, func(l listener) bool { return l.bind.port == port }); i >= 0 && !t.ownListeners() {
		return &t.clients[i]
	}
	return nil
}

// onLoopback moves a default address by step, and on to the next port that no listener has.
func (t *translation) onLoopback(key, standard string, step int) {
	a := mustAddress(standard)
	for a.port += step; t.clientOn(a.port) != nil; {
		a.port++
	}
	if a.String() != standard {
		t.set(key, a.String(), freePort)
	}
}

// bindForPeers binds wal and raft to the host on which Kafka would listen for other nodes.
func (t *translation) bindForPeers() error {
	host := t.interBroker.advertised.host // of a node that is no founder
	wal, raft := address{host, mustAddress(config.DefaultWALAddress).port}, address{host, mustAddress(config.DefaultRaftAddress).port}
	for _, p := range slices.Concat(t.own.Peers, t.out.Peers) {
		if p.ID == t.nodeID {
			wal, _ = parseAddress(p.WAL) // Load checks the peers
			raft, _ = parseAddress(p.Raft)
		}
	}
	bind := address{t.interBroker.bind.host, raft.port}
	if len(t.controllers) > 0 && t.controllers[0].bind.port != 0 {
		if bind.host = t.controllers[0].bind.host; len(t.own.Peers) == 0 {
			bind.port = t.controllers[0].bind.port
		}
	}
	from := t.from.bound.or(t.from.advertised).or(t.votersFrom)
	for _, p := range []struct {
		name             string
		bind, advertised address
	}{{"wal", address{bind.host, wal.port}, wal}, {"raft", bind, raft}} {
		if t.given("bind." + p.name) {
			continue
		}
		if l := t.clientOn(p.bind.port); l != nil {
			return from.refuse("listener %s has port %d, which the nodes need for each other (%s); give the listener another port, or choose the ports with CHRONIK_PEERS",
				l.name, p.bind.port, p.name)
		}
		t.set("bind."+p.name, p.bind.String(), from.origin())
		t.set("advertise."+p.name, p.advertised.String(), t.votersFrom.or(from).origin())
		if !t.tls() && !p.bind.loopback() {
			t.allow(p.name)
		}
	}
	return nil
}
