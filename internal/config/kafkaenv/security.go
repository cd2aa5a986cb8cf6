package kafkaenv

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
)

const setCertificate = "give PEM files in CHRONIK_TLS_CA, CHRONIK_TLS_CERT and CHRONIK_TLS_KEY"

// secretsDir is where the images look for the files that the variables ending in _FILENAME name.
const secretsDir = "/etc/kafka/secrets"

// tls reports whether the node has a certificate.
func (t *translation) tls() bool { return t.own.TLS.Enabled() || t.out.Values["tls.cert"].Text != "" }

// storeSetting matches the settings for keys, certificates and their passwords.
var storeSetting = regexp.MustCompile(`^ssl\.(keystore|truststore|key)\.`)

// certificates accepts stores that are PEM files without passwords.
func (t *translation) certificates() error {
	if !t.own.TLS.Enabled() && strings.EqualFold(t.settings["ssl.keystore.type"].value, "PEM") && strings.EqualFold(t.settings["ssl.truststore.type"].value, "PEM") {
		t.pemStore("ssl.keystore", "tls.cert", "tls.key")
		t.pemStore("ssl.truststore", "tls.ca")
	}
	for _, name := range slices.Sorted(maps.Keys(t.settings)) {
		switch {
		case !storeSetting.MatchString(name):
		case t.own.TLS.Enabled():
			t.ignore(t.take(name), "Chronik's own certificate is set")
		case !strings.HasSuffix(name, ".type"):
			return t.settings[name].refuse("Java's stores, passwords of keys, and keys in variables are not read; %s", setCertificate)
		}
	}
	return nil
}

// pemStore sets the keys to the file of a store.
func (t *translation) pemStore(store string, keys ...string) {
	t.take(store + ".type")
	v, name := t.take(store+".location"), t.take(store+".filename")
	if name.set() {
		t.ignore(v, name.printable()+" is set")
		v = variable{name: name.name, value: path.Join(secretsDir, name.value)}
	}
	for _, key := range keys {
		if v.set() {
			t.set(key, v.value, v.origin())
		}
	}
}

// betweenNodes refuses protection of the connections between nodes, unless they get mutual TLS, which gives at least as much.
func (t *translation) betweenNodes() error {
	v := t.take("inter.broker.listener.name")
	protocol := t.take("security.inter.broker.protocol")
	if v.set() && protocol.set() {
		return v.invalid("%s is set too; remove one of them", protocol.printable())
	}
	v = v.or(protocol)
	name := strings.ToUpper(cmp.Or(v.value, string(config.Plaintext)))
	switch l := find(t.clients, name); {
	case l != nil:
		t.interBroker = *l
	case v.set() && !t.ownListeners():
		return v.invalid("%+.200q is not a listener for brokers", name)
	default: // Kafka would not start, so the most protected reading applies
		t.interBroker = t.clients[max(0, slices.IndexFunc(t.clients, func(l listener) bool { return l.protocol != config.Plaintext }))]
		if v.set() {
			t.interBroker.name, t.interBroker.protocol = name, t.protocols[name]
		}
	}
	for _, l := range append([]listener{t.interBroker}, t.controllers...) {
		if l.protocol != config.Plaintext && !t.tls() {
			return t.from.protocols.or(v).or(t.from.bound).or(t.from.advertised).refuse("listener %.200q connects the nodes and is not PLAINTEXT, and nodes authenticate each other only with certificates; %s",
				l.name, setCertificate)
		}
	}
	return nil
}

// mechanisms refuses SASL listeners whose clients could not log in as they do with Kafka.
func (t *translation) mechanisms() error {
	v := t.settings[config.SASLMechanisms]
	for _, l := range t.clients {
		if !l.protocol.SASL() || t.given(kafkaKey+config.SASLMechanisms) {
			continue
		}
		if len(elements(v.value)) == 0 {
			return t.from.bound.or(t.from.advertised).refuse("listener %s uses SASL with Kafka's default, Kerberos, which is not supported; set KAFKA_SASL_ENABLED_MECHANISMS=SCRAM-SHA-512", l.name)
		}
		for _, m := range elements(v.value) {
			if !l.protocol.TLS() && (m == "PLAIN" || m == "OAUTHBEARER") {
				return v.refuse("%s needs TLS, which listener %s lacks; use SCRAM-SHA-512 or SASL_SSL", m, l.name)
			}
			if m == "OAUTHBEARER" && !t.settings[config.TokenKeysURL].set() && !t.given(kafkaKey+config.TokenKeysURL) {
				return v.refuse("unsigned tokens are not accepted; set KAFKA_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL")
			}
		}
	}
	return nil
}

// zooKeeperAuthorizers apply the same rules as the standard authorizer.
var zooKeeperAuthorizers = []string{"kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"}

func (t *translation) authorizer() error {
	v := t.settings[config.AuthorizerClass]
	if slices.Contains(zooKeeperAuthorizers, v.value) {
		t.settings[config.AuthorizerClass] = variable{name: v.name, value: config.StandardAuthorizer}
		t.note("%s: the standard authorizer takes its place; ACLs in ZooKeeper are not read", v.printable())
	}
	if !v.set() && t.tls() && !t.own.TLS.Enabled() { // a cluster with Chronik's own certificate begins closed, one of Kafka does not
		t.set(kafkaKey+config.AuthorizerClass, "", imageDefault)
	}
	return nil
}

// securityWord matches the names of settings that may restrict who can connect, or what they can do.
var securityWord = regexp.MustCompile(`(^|[._-])(ssl|tls|sasl|jaas|security|acls?|auth\w*|oauth\w*|kerberos|ldap|rbac|keystore|truststore|principal|` +
	`passwords?|secrets?|credentials|users|encrypt\w*|fips|policy\.class)($|[._-])`)

// scramLogin matches a JAAS entry that asks for nothing but SCRAM. Its options are the login of a broker at other brokers.
var scramLogin = regexp.MustCompile(`^org\.apache\.kafka\.common\.security\.scram\.ScramLoginModule\s+required(\s+\w+\s*=\s*("[^"]*"|[^\s";]+))*\s*;$`)

// unknownSecurity refuses a security setting that is in none of Chronik's tables.
func (t *translation) unknownSecurity(name string, v variable) error {
	switch jaas := strings.HasSuffix(name, ".sasl.jaas.config"); {
	case jaas && scramLogin.MatchString(v.value):
		t.ignore(v, "SCRAM needs no JAAS; create users with chronikctl user create")
		return nil
	case jaas:
		return v.refuse("JAAS is not read; remove the variable, and create the users with chronikctl user create")
	case strings.HasPrefix(name, "listener.name."):
		return v.refuse("security settings apply to all listeners; set it without LISTENER_NAME_ and the name of the listener")
	}
	return v.refuse("it seems to be a security setting, and Chronik has none of this name; see docs/reference/kafka-variables.md")
}
