package config

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Protocol is Kafka's name for how the clients of a listener connect.
type Protocol string

// The supported protocols.
const (
	Plaintext     Protocol = "PLAINTEXT"
	SSL           Protocol = "SSL"
	SASLPlaintext Protocol = "SASL_PLAINTEXT"
	SASLSSL       Protocol = "SASL_SSL"
)

var protocols = []string{string(Plaintext), string(SSL), string(SASLPlaintext), string(SASLSSL)}

// TLS reports whether connections are encrypted.
func (p Protocol) TLS() bool { return p == SSL || p == SASLSSL }

// SASL reports whether clients authenticate with a user and a password.
func (p Protocol) SASL() bool { return p == SASLPlaintext || p == SASLSSL }

// Listener is an address for Kafka clients.
type Listener struct {
	Name      string
	Protocol  Protocol
	Bind      string // host:port
	Advertise string // as configured; "" means the bound address
}

// Listeners returns the addresses for Kafka clients. The first one is Bind.Kafka.
func (c *Config) Listeners() []Listener {
	all := slices.Clone(c.listeners)
	all[0].Bind, all[0].Advertise = c.Bind.Kafka, c.Advertise.Kafka
	return all
}

// TLSFiles are the paths of the node's certificate files. Either CA, Cert and Key are all set, or nothing is.
type TLSFiles struct {
	CA, Cert, Key string
	// Clients replaces the authorities, the certificate with its key, or both on the listeners for clients.
	Clients struct{ CA, Cert, Key string }
}

// Enabled reports whether the node has a certificate.
func (t TLSFiles) Enabled() bool { return t != TLSFiles{} }

// finishTLS checks that the certificate is complete, and makes paths in the configuration file relative to its directory.
func (c *Config) finishTLS() error {
	if !c.TLS.Enabled() {
		return nil
	}
	clients := &c.TLS.Clients
	if (clients.Cert == "") != (clients.Key == "") {
		return fmt.Errorf("%w: tls.clients.cert and tls.clients.key need each other", ErrContradiction)
	}
	for _, f := range []struct {
		key      string
		path     *string
		optional bool
	}{
		{"tls.ca", &c.TLS.CA, false}, {"tls.cert", &c.TLS.Cert, false}, {"tls.key", &c.TLS.Key, false},
		{"tls.clients.ca", &clients.CA, true}, {"tls.clients.cert", &clients.Cert, true}, {"tls.clients.key", &clients.Key, true},
	} {
		if *f.path == "" && f.optional {
			continue
		}
		if *f.path == "" {
			return fmt.Errorf("%w: %s is missing; tls needs ca, cert and key", ErrContradiction, f.key)
		}
		if c.Source(f.key).Kind == FromFile && !filepath.IsAbs(*f.path) {
			*f.path = filepath.Join(filepath.Dir(c.File), *f.path)
		}
	}
	return nil
}

// listenerURL is a listener in Kafka's settings, such as SSL://broker1:9093.
var listenerURL = regexp.MustCompile(`^([A-Za-z0-9._-]+)://(.*)$`)

// finishListeners sets the listeners for clients from Kafka's settings if they name any, else from bind.kafka and advertise.kafka.
func (c *Config) finishListeners() error {
	const key = kafkaPrefix + Listeners
	all := SplitList(c.Kafka[Listeners])
	if len(all) == 0 {
		for _, name := range []string{AdvertisedListeners, ListenerProtocols} {
			if _, ok := c.Kafka[name]; ok {
				return c.where(kafkaPrefix+name, fmt.Errorf("%w: %s needs %s", ErrContradiction, name, Listeners))
			}
		}
		protocol := Plaintext
		if _, certificates := c.Kafka[SSLClientAuth]; c.TLS.Enabled() && certificates {
			protocol = SSL
		} else if c.TLS.Enabled() {
			protocol = SASLSSL
		}
		c.listeners = []Listener{{Name: string(protocol), Protocol: protocol}}
		return nil
	}
	for _, own := range []string{"bind.kafka", "advertise.kafka"} {
		if c.Source(own).Kind != FromDefault && c.Source(key).Kind != FromFallback {
			return c.where(own, fmt.Errorf("%w: %s and %s in [kafka] both set the address for clients", ErrContradiction, own, Listeners))
		}
	}
	mapped, err := c.listenerProtocols()
	if err != nil {
		return err
	}
	for _, text := range all {
		l, err := parseListener(text)
		if err != nil {
			return c.where(key, err)
		}
		if c.find(l.Name) != nil {
			return c.where(key, fmt.Errorf("%w: two listeners have the name %s", ErrContradiction, l.Name))
		}
		if l.Protocol = mapped[l.Name]; l.Protocol == "" {
			l.Protocol = Protocol(l.Name)
		}
		if !slices.Contains(protocols, string(l.Protocol)) {
			return c.where(key, fmt.Errorf("%w: listener %s has no protocol; set %s, for example to %s:SSL", ErrInvalidValue, l.Name, ListenerProtocols, l.Name))
		}
		if l.Protocol.TLS() && !c.TLS.Enabled() {
			return c.where(key, fmt.Errorf("%w: listener %s needs a certificate: set tls.ca, tls.cert and tls.key", ErrContradiction, l.Name))
		}
		c.listeners = append(c.listeners, l)
	}
	for _, text := range SplitList(c.Kafka[AdvertisedListeners]) {
		a, err := parseListener(text)
		if err != nil {
			return c.where(kafkaPrefix+AdvertisedListeners, err)
		}
		l := c.find(a.Name)
		if l == nil {
			return c.where(kafkaPrefix+AdvertisedListeners, fmt.Errorf("%w: %s is not in %s", ErrContradiction, a.Name, Listeners))
		}
		l.Advertise = a.Bind
	}
	c.Bind.Kafka, c.Advertise.Kafka = c.listeners[0].Bind, cmp.Or(c.Advertise.Kafka, c.listeners[0].Advertise)
	if c.Source(key).Kind == FromFallback {
		c.sources["bind.kafka"] = c.Source(key)
		c.sources["advertise.kafka"] = cmp.Or(c.Source("advertise.kafka"), c.Source(kafkaPrefix+AdvertisedListeners))
	}
	return nil
}

func parseListener(text string) (Listener, error) {
	m := listenerURL.FindStringSubmatch(text)
	if m == nil {
		return Listener{}, fmt.Errorf("%w: %q is not a listener such as SSL://host:port", ErrInvalidValue, text)
	}
	return Listener{Name: strings.ToUpper(m[1]), Bind: m[2]}, nil
}

// listenerProtocols returns listener.security.protocol.map.
func (c *Config) listenerProtocols() (map[string]Protocol, error) {
	mapped := map[string]Protocol{}
	for _, pair := range SplitList(c.Kafka[ListenerProtocols]) {
		name, protocol, _ := strings.Cut(pair, ":")
		if protocol = strings.ToUpper(strings.TrimSpace(protocol)); !slices.Contains(protocols, protocol) {
			return nil, c.where(kafkaPrefix+ListenerProtocols, fmt.Errorf("%w: %q must be NAME:PROTOCOL, where PROTOCOL is one of %s", ErrInvalidValue, pair, strings.Join(protocols, ", ")))
		}
		mapped[strings.ToUpper(strings.TrimSpace(name))] = Protocol(protocol)
	}
	return mapped, nil
}

func (c *Config) find(listener string) *Listener {
	for i := range c.listeners {
		if c.listeners[i].Name == listener {
			return &c.listeners[i]
		}
	}
	return nil
}

// BeginsClosed reports whether a cluster that this node founds starts with authorization enabled. An empty
// authorizer.class.name disables it.
func (c *Config) BeginsClosed() bool {
	_, given := c.Kafka[AuthorizerClass]
	return c.TLS.Enabled() && !given
}

// ClientCertificates reports whether clients of TLS listeners must present a certificate.
func (c *Config) ClientCertificates() bool { return c.Kafka[SSLClientAuth] == "required" }

// protects reports whether a listener may bind a non-loopback address: it is encrypted, and its clients are authenticated.
func (c *Config) protects(l Listener) bool {
	return l.Protocol == SASLSSL || l.Protocol == SSL && c.ClientCertificates()
}
