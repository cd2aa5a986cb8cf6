package kafkaenv

import (
	"cmp"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
)

const (
	allAddresses = "0.0.0.0"
	clientPort   = 9092
	maxListeners = 32
)

// address is a host and a port. An empty host stands for all addresses.
type address struct {
	host string
	port int
}

func (a address) String() string {
	return net.JoinHostPort(cmp.Or(a.host, allAddresses), strconv.Itoa(a.port))
}

var validHost = regexp.MustCompile(`^[A-Za-z0-9._%:-]{0,253}$`)

func parseAddress(text string) (address, bool) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		return address{}, false
	}
	n, err := strconv.ParseUint(port, 10, 16)
	return address{host, int(n)}, err == nil && validHost.MatchString(host)
}

func (a address) wildcard() bool {
	ip, err := netip.ParseAddr(a.host)
	return a.host == "" || err == nil && ip.IsUnspecified()
}

func (a address) loopback() bool {
	ip, err := netip.ParseAddr(a.host)
	return a.host == "localhost" || err == nil && ip.IsLoopback()
}

// listener is one of Kafka's listeners.
type listener struct {
	name             string
	protocol         config.Protocol
	bind, advertised address
}

var listenerURL = regexp.MustCompile(`^([A-Za-z0-9._-]+)://(.*)$`)

// parseListeners reads a list such as PLAINTEXT://:9092,SSL://host:9093 into names and bound addresses.
func parseListeners(v variable) ([]listener, error) {
	var all []listener
	for _, text := range elements(v.value) {
		m := listenerURL.FindStringSubmatch(text)
		if m == nil {
			return nil, v.invalid("%+.200q is not a listener such as PLAINTEXT://:9092", text)
		}
		a, ok := parseAddress(m[2])
		name := strings.ToUpper(m[1])
		switch {
		case !ok:
			return nil, v.invalid("%+.200q has no valid host:port address", text)
		case find(all, name) != nil:
			return nil, v.invalid("two listeners have the name %s", name)
		case len(all) == maxListeners:
			return nil, v.invalid("more than %d listeners", maxListeners)
		}
		all = append(all, listener{name: name, bind: a})
	}
	return all, nil
}

// elements returns the elements of a list that are not empty.
func elements(list string) []string {
	return slices.DeleteFunc(config.SplitList(list), func(e string) bool { return e == "" })
}

func find(all []listener, name string) *listener {
	if i := slices.IndexFunc(all, func(l listener) bool { return l.name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

// listenerVariables are the variables that describe the listeners together.
type listenerVariables struct{ bound, advertised, protocols variable }

// takeOrOwn is take, but with the value from Chronik's own sources if there is one.
func (t *translation) takeOrOwn(setting string) variable {
	v := t.take(setting)
	if t.overridden(v, kafkaKey+setting) {
		return variable{name: setting, value: t.own.Kafka[setting], source: t.own.Source(kafkaKey + setting).String()}
	}
	return v
}

// readListeners sorts the listeners into those for clients and those for controllers.
func (t *translation) readListeners() error {
	t.described = t.votersFrom.set() || t.settings[config.Listeners].set() || t.settings[config.AdvertisedListeners].set()
	if err := t.oldAddresses(); err != nil {
		return err
	}
	t.from = listenerVariables{t.take(config.Listeners), t.takeOrOwn(config.AdvertisedListeners), t.takeOrOwn(config.ListenerProtocols)}
	all, err := t.allListeners()
	if err != nil {
		return err
	}
	names := t.take("controller.listener.names").or(t.take("control.plane.listener.name"))
	controllers := elements(strings.ToUpper(names.value))
	if !names.set() && t.votersFrom.set() {
		controllers = []string{"CONTROLLER"}
	}
	if err := t.assignProtocols(all, controllers); err != nil {
		return err
	}
	for _, l := range all {
		if !slices.Contains(controllers, l.name) {
			t.clients = append(t.clients, l)
		}
	}
	for _, name := range controllers { // a broker that is no controller names them without listening
		l := listener{name: name, protocol: t.protocols[name]}
		if own := find(all, name); own != nil {
			l = *own
		}
		t.controllers = append(t.controllers, l)
	}
	if len(t.clients) == 0 {
		return t.from.bound.refuse("there is no listener for clients, and every node is a broker; add one, such as PLAINTEXT://:9092")
	}
	return nil
}

// allListeners returns the listeners with their addresses. Like the images, it derives them from the advertised ones if there are no others.
func (t *translation) allListeners() ([]listener, error) {
	all, err := parseListeners(t.from.bound)
	if err != nil {
		return nil, err
	}
	advertised, err := parseListeners(t.from.advertised)
	if err != nil {
		return nil, err
	}
	if t.ownListeners() && !t.from.bound.set() {
		advertised = nil // they belong to Chronik's own listeners
	}
	for _, a := range advertised {
		if !t.from.bound.set() {
			all = append(all, listener{name: a.name, bind: address{port: a.bind.port}})
		}
		switch l := find(all, a.name); {
		case l == nil && !t.ownListeners():
			return nil, t.from.advertised.invalid("%s is not in %s", a.name, t.from.bound.printable())
		case a.bind.host != "" && a.bind.wildcard():
			return nil, t.from.advertised.invalid("clients cannot connect to %s; advertise a name or address of this node", a.bind)
		case l != nil:
			l.advertised = a.bind
		}
	}
	if len(all) == 0 {
		all = []listener{{name: string(config.Plaintext), bind: address{port: clientPort}}}
		if !t.clustered() && !t.settings["zookeeper.connect"].set() { // images for ZooKeeper advertise the container
			all[0].advertised = address{"localhost", clientPort}
		}
	}
	for i := range all {
		all[i].advertised = t.reachable(cmp.Or(all[i].advertised, all[i].bind))
	}
	return all, nil
}

// reachable replaces a wildcard by the name of this node. In a cluster that is the name of its voter, which outlives a container.
func (t *translation) reachable(a address) address {
	if a.wildcard() {
		a.host = t.hostname
		if own := t.ownVoter(); own != nil && t.clustered() {
			a.host = own.host
		}
	}
	return a
}

var protocols = []config.Protocol{config.Plaintext, config.SSL, config.SASLPlaintext, config.SASLSSL}

// assignProtocols applies listener.security.protocol.map. As in Kafka, a controller listener without an entry is PLAINTEXT only if all
// others are.
func (t *translation) assignProtocols(all []listener, controllers []string) error {
	t.protocols = map[string]config.Protocol{}
	for _, p := range protocols {
		t.protocols[string(p)] = p
	}
	for _, pair := range elements(strings.ToUpper(t.from.protocols.value)) {
		name, text, _ := strings.Cut(pair, ":")
		p := config.Protocol(strings.TrimSpace(text))
		if !slices.Contains(protocols, p) {
			return t.from.protocols.invalid("%+.200q must be NAME:PROTOCOL, where PROTOCOL is one of %s", pair, protocols)
		}
		t.protocols[strings.TrimSpace(name)] = p
	}
	plain := !slices.ContainsFunc(all, func(l listener) bool { return cmp.Or(t.protocols[l.name], config.Plaintext) != config.Plaintext })
	for _, name := range controllers {
		if t.protocols[name] == "" && plain {
			t.protocols[name] = config.Plaintext
		}
	}
	for i, l := range all {
		if all[i].protocol = t.protocols[l.name]; all[i].protocol == "" {
			return t.from.bound.or(t.from.advertised).invalid("listener %s has no protocol; add it to KAFKA_LISTENER_SECURITY_PROTOCOL_MAP, for example as %[1]s:PLAINTEXT", l.name)
		}
	}
	return nil
}

// ownListeners reports whether Chronik's own sources decide where clients connect. The images' default, which is open to everybody, is
// not added to a configuration file, a certificate or peers.
func (t *translation) ownListeners() bool {
	return t.given("bind.kafka", kafkaKey+config.Listeners) || !t.described && (t.own.File != "" || t.tls() || len(t.own.Peers) > 0)
}

// clientListeners sets the listeners for clients.
func (t *translation) clientListeners() error {
	if t.ownListeners() {
		for _, v := range []variable{t.from.bound, t.from.advertised, t.from.protocols} {
			if v.source == "" {
				t.ignore(v, "Chronik's own settings give the listeners for clients")
			}
		}
		t.clients = nil
		return nil
	}
	from := t.from.bound.or(t.from.advertised)
	var bound, advertised, mapped []string
	for _, l := range t.clients {
		if l.protocol.TLS() && !t.tls() {
			return from.refuse("listener %s uses %s, and the node has no certificate; %s", l.name, l.protocol, setCertificate)
		}
		if l.protocol != config.SASLSSL && !l.bind.loopback() {
			t.allow("kafka")
		}
		bound = append(bound, l.name+"://"+l.bind.String())
		advertised = append(advertised, l.name+"://"+l.advertised.String())
		mapped = append(mapped, l.name+":"+string(l.protocol))
	}
	t.set(kafkaKey+config.Listeners, strings.Join(bound, ","), from.origin())
	t.set(kafkaKey+config.AdvertisedListeners, strings.Join(advertised, ","), t.from.advertised.or(from).origin())
	t.set(kafkaKey+config.ListenerProtocols, strings.Join(mapped, ","), t.from.protocols.or(from).origin())
	return nil
}

// allow lets a port listen beyond loopback without TLS and authentication, because Kafka's listener for the same purpose does.
func (t *translation) allow(port string) {
	if !slices.Contains(t.out.Insecure, port) {
		t.out.Insecure = append(t.out.Insecure, port)
		t.out.InsecureOrigin = t.from.bound.or(t.from.advertised).or(t.votersFrom).origin()
	}
}
