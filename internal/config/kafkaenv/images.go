package kafkaenv

import (
	"cmp"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
)

// bitnamiPrefix starts the settings of Bitnami's image.
const bitnamiPrefix = prefix + "CFG_"

// debezium lists the settings that Debezium's image reads without a prefix. Other programs use such names too, so a variable counts
// only if its value fits, and no other one gives the setting.
var debezium = []struct {
	name, setting string
	value         *regexp.Regexp
}{
	{"ZOOKEEPER_CONNECT", "zookeeper.connect", regexp.MustCompile(`.`)},
	{"NODE_ID", "node.id", regexp.MustCompile(`^\d{1,9}$`)},
	{"BROKER_ID", "broker.id", regexp.MustCompile(`^\d{1,9}$`)},
	{"NODE_ROLE", "process.roles", regexp.MustCompile(`^(combined|broker|controller)$`)},
	{"ADVERTISED_HOST_NAME", "advertised.host.name", validHost},
	{"ADVERTISED_PORT", "advertised.port", regexp.MustCompile(`^\d+$`)},
}

// lookup returns an environment variable. An empty one counts as unset.
func lookup(environ []string, name string) variable {
	for _, entry := range environ {
		if value, ok := strings.CutPrefix(entry, name+"="); ok && strings.TrimSpace(value) != "" {
			return variable{name: name, value: strings.TrimSpace(value)}
		}
	}
	return variable{}
}

// otherImages handles the variables that only the images of Bitnami, Debezium and wurstmeister have.
func (t *translation) otherImages() error {
	for _, d := range debezium {
		v := lookup(t.container.Environ, d.name)
		switch other := t.settings[d.setting].or(t.settings[alternatives[d.setting]]); {
		case !v.set():
		case other.set():
			t.ignore(v, other.printable()+" is set")
		case !d.value.MatchString(v.value):
			t.ignore(v, "the value seems to be meant for another program")
		default:
			if d.name == "NODE_ROLE" && v.value == "combined" {
				v.value = "broker,controller"
			}
			t.settings[d.setting] = v
		}
	}
	t.keepStoredID()
	for _, name := range slices.Sorted(maps.Keys(t.settings)) {
		v := t.settings[name]
		if strings.Contains(v.value, "_{") && strings.Contains(v.value, "_COMMAND}") {
			return v.refuse("commands such as HOSTNAME_COMMAND are not run; write their result in place of _{...}")
		}
		if strings.HasPrefix(v.name, bitnamiPrefix) && strings.HasSuffix(v.name, "_FILE") && !securityWord.MatchString(name) {
			return v.refuse("values are not read from files; put the value into the variable without _FILE")
		}
	}
	t.take("create.topics")
	t.take("create.topics.separator")
	if _, err := Topics(t.container.Environ); err != nil {
		t.note("not all topics are created: %v", err)
	}
	v := t.take("kraft.cluster.id")
	if v.set() && t.out.FoundAs.Text == "" && t.container.storedNode(t.dir) == "" {
		return t.clusterID(v)
	}
	t.ignore(v, "the cluster already has an id")
	return nil
}

// keepStoredID keeps the id of a node whose data was created by a release that read neither files nor Debezium's variables.
func (t *translation) keepStoredID() {
	stored := t.container.storedNode(t.dir)
	for _, name := range []string{"node.id", "broker.id"} {
		v := t.settings[name]
		if stored == "1" && v.set() && v.value != stored && !strings.HasPrefix(v.name, prefix) && len(elements(t.settings["controller.quorum.voters"].value)) < 2 {
			t.ignore(t.take(name), "the data directory belongs to node 1")
			if voters := t.settings["controller.quorum.voters"]; !strings.HasPrefix(voters.name, prefix) {
				t.ignore(t.take("controller.quorum.voters"), "the data directory belongs to node 1")
			}
		}
	}
}

// oldAddresses turns the settings that listeners have replaced into one plain listener, unless there are listeners.
func (t *translation) oldAddresses() error {
	given := func(name string) bool { return t.settings[name].set() }
	listed := given(config.Listeners) || given(config.AdvertisedListeners)
	replaced := listed || t.ownListeners() || t.clustered()
	old := func(name, alias string) variable {
		a, b := t.take(name), t.take(alias)
		if replaced {
			t.ignore(a, "listeners replace this setting")
			a = variable{}
		}
		if replaced || a.set() {
			t.ignore(b, "listeners replace this setting")
			b = variable{}
		}
		return a.or(b)
	}
	host, port := old("host.name", "host"), old("port", "")
	publicHost, publicPort := old("advertised.host.name", "advertised.host"), old("advertised.port", "")
	if v := lookup(t.container.Environ, "HOSTNAME_COMMAND"); v.set() && !replaced && !publicHost.set() {
		return v.refuse("commands are not run; set KAFKA_ADVERTISED_HOST_NAME to the name at which clients reach this node")
	}
	if v := lookup(t.container.Environ, "PORT_COMMAND"); v.set() && !replaced && !publicPort.set() {
		return v.refuse("commands are not run; set KAFKA_ADVERTISED_PORT to the published port")
	}
	for _, v := range []variable{port, publicPort} {
		if _, err := strconv.ParseUint(v.value, 10, 16); v.set() && err != nil {
			return v.invalid("%+.200q is not a port", v.value)
		}
	}
	from := publicHost.or(publicPort).or(host).or(port)
	if !replaced && t.votersFrom.set() { // Debezium's image advertises the container
		from = from.or(lookup(t.container.Environ, "NODE_ROLE"))
	}
	if !from.set() {
		return nil
	}
	bound := cmp.Or(port.value, strconv.Itoa(clientPort))
	public := cmp.Or(publicHost.value, t.reachable(address{host: host.value}).host)
	plain := func(v variable, host, port string) variable {
		return variable{name: v.or(from).name, value: "PLAINTEXT://" + net.JoinHostPort(strings.Trim(host, "[]"), port)}
	}
	t.settings[config.Listeners] = plain(host.or(port), host.value, bound)
	t.settings[config.AdvertisedListeners] = plain(from, public, cmp.Or(publicPort.value, bound))
	t.described = true
	return nil
}

// plaintextAllowed refuses an open listener if Bitnami's variable forbids it.
func (t *translation) plaintextAllowed() error {
	v := lookup(t.container.Environ, "ALLOW_PLAINTEXT_LISTENER")
	open := slices.ContainsFunc(t.clients, func(l listener) bool { return l.protocol == config.Plaintext })
	if open && slices.Contains([]string{"no", "false", "0"}, strings.ToLower(v.value)) {
		return v.refuse("it forbids PLAINTEXT, which a listener for clients uses; protect that listener, or set the variable to yes")
	}
	return nil
}
