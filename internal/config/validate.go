package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// checkNames returns an error for the first unknown key in the file.
func checkNames(doc *document) error {
	known := Keys()
	for _, e := range doc.entries {
		if name, ok := strings.CutPrefix(e.key, kafkaPrefix); ok {
			if !slices.Contains(kafkaNames(), name) {
				return doc.errorf(e.line, "%w %q in [kafka]%s", ErrUnknownKey, name, didYouMean(name, kafkaNames()))
			}
			continue
		}
		if rest, ok := strings.CutPrefix(e.key, "peers["); ok {
			if _, name, _ := strings.Cut(rest, "]."); !slices.Contains(peerKeys, name) {
				return doc.errorf(e.line, "%w %q in [[peers]]%s", ErrUnknownKey, name, didYouMean(name, peerKeys))
			}
			continue
		}
		if slices.Contains(kafkaNames(), e.key) {
			return doc.errorf(e.line, "%w %q: Kafka's settings belong in the [kafka] table", ErrUnknownKey, e.key)
		}
		if !slices.Contains(known, e.key) {
			return doc.errorf(e.line, "%w %q%s", ErrUnknownKey, e.key, didYouMean(e.key, known))
		}
	}
	return nil
}

// checkEnvironment refuses misspelled variables: those that start like a group of Chronik's keys, and those within two letters of a known
// one. Others may belong to tools and tests, which use the same prefix.
func checkEnvironment(environ []string) error {
	known := []string{envName(peersKey)}
	for _, k := range Keys() {
		known = append(known, envName(k))
	}
	for _, name := range kafkaNames() {
		known = append(known, envName(kafkaPrefix+name))
	}
	for _, e := range environ {
		name, value, _ := strings.Cut(e, "=")
		if !strings.HasPrefix(name, envPrefix) || slices.Contains(known, name) || IsServiceVariable(name, value) {
			continue
		}
		group := slices.ContainsFunc([]string{"BIND_", "ADVERTISE_", "TLS_", "KAFKA_", "STORE_"}, func(g string) bool {
			return strings.HasPrefix(name, envPrefix+g)
		})
		if strings.HasPrefix(name, envPrefix+"CLUSTER_") { // such as CHRONIK_CLUSTER_DIR or _IP, which are no misspellings of _ID
			continue
		}
		if name == envPrefix+"SEEDS" { // of the tests, two letters from CHRONIK_PEERS
			continue
		}
		if k := nearest(name, known); group || k != "" && distance(name, k) <= 2 {
			return fmt.Errorf("environment: %w %s%s", ErrUnknownKey, name, didYouMean(name, known))
		}
	}
	return nil
}

// finish fills in values that depend on other keys, and refuses contradictions.
func (c *Config) finish(doc *document) error {
	steps := []func() error{
		c.checkIdentity, c.checkHome, c.finishTLS, c.finishListeners, func() error { return c.checkPeers(doc) }, c.checkAddresses, c.checkReplication, c.checkForms, c.checkTokens, c.checkGroupDefaults, c.checkExposure,
		c.finishStore,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (c *Config) checkIdentity() error {
	if c.DataDir == "" {
		return c.where("data_dir", fmt.Errorf("data_dir: %w: empty", ErrInvalidValue))
	}
	if strings.ContainsFunc(c.ClusterID, func(r rune) bool { return !unicode.IsPrint(r) || strings.ContainsRune(`"'“”‘’=`, r) }) {
		return c.where("cluster_id", fmt.Errorf("cluster_id: %w: %+q; write only the id, as in cluster.id of meta.properties in the data directory", ErrInvalidValue, c.ClusterID))
	}
	return nil
}

// checkHome refuses paths that begin with ~, which only a shell expands: a service may have another home directory than its operator.
// A path that exists under this name is accepted, because a node may have its data there.
func (c *Config) checkHome() error {
	for _, k := range keys {
		path := k.get(c)
		if k.name != "data_dir" && k.name != "mirrors_dir" && !strings.HasPrefix(k.name, "tls.") || path != "~" && !strings.HasPrefix(path, "~/") {
			continue
		}
		if _, err := os.Stat(path); err != nil {
			return c.where(k.name, fmt.Errorf("%s: %w: %q: only a shell expands ~; write the full path", k.name, ErrInvalidValue, path))
		}
	}
	return nil
}

// checkTokens refuses a configuration that would accept tokens for any audience or from any issuer.
func (c *Config) checkTokens() error {
	all := [...]string{TokenKeysURL, TokenIssuer, TokenAudience}
	for _, set := range all {
		for _, other := range all {
			if c.Kafka[set] != "" && c.Kafka[other] == "" {
				return c.where(kafkaPrefix+set, fmt.Errorf("%w: %s needs %s too", ErrContradiction, set, other))
			}
		}
	}
	return nil
}

func checkKeysURL(v string) error {
	u, err := url.Parse(v)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" && u.Scheme != "file" {
		return errors.New("must be an address such as https://issuer/keys")
	}
	return nil
}

// port is an address that the node binds.
type port struct {
	name, key, address, advertised, advertiseKey string
	protected                                    bool // by TLS and authentication
}

// ports returns all ports of the node.
func (c *Config) ports() []port {
	var all []port
	for _, l := range c.Listeners() {
		p := port{"kafka", "bind.kafka", l.Bind, l.Advertise, "advertise.kafka", c.protects(l)}
		if _, ok := c.Kafka[Listeners]; ok {
			p.key, p.advertiseKey = kafkaPrefix+Listeners, kafkaPrefix+AdvertisedListeners
		}
		all = append(all, p)
	}
	return append(all,
		port{"wal", "bind.wal", c.Bind.WAL, c.Advertise.WAL, "advertise.wal", c.TLS.Enabled()},
		port{"raft", "bind.raft", c.Bind.Raft, c.Advertise.Raft, "advertise.raft", c.TLS.Enabled()},
		port{"http", "http", c.HTTP, "", "", false})
}

func (c *Config) checkAddresses() error {
	used := map[string]string{}
	for _, l := range c.ports() {
		if l.key == "http" && l.address == HTTPOff {
			continue
		}
		if err := checkAddress(l.address, true); err != nil {
			return c.where(l.key, fmt.Errorf("%s: %w", l.key, err))
		}
		if l.advertised != "" {
			if err := checkAddress(l.advertised, true); err != nil {
				return c.where(l.advertiseKey, fmt.Errorf("%s: %w", l.advertiseKey, err))
			}
		} else if host, _, _ := net.SplitHostPort(l.address); l.name != "http" && isUnspecified(host) && (len(c.Peers) == 0 || c.Joins()) {
			return c.where(l.key, fmt.Errorf("%w: %s binds all addresses, so set the address to advertise: %s = \"host:port\" (or %s)",
				ErrContradiction, l.key, l.advertiseKey, envName(l.advertiseKey)))
		}
		if _, port, _ := net.SplitHostPort(l.address); port != "0" {
			if other, ok := used[l.address]; ok {
				return c.where(l.key, fmt.Errorf("%w: %s and %s both use %s", ErrContradiction, l.key, other, l.address))
			}
			used[l.address] = l.key
		}
	}
	return nil
}

// checkAddress checks that a is host:port. zero allows port 0, which makes a listener choose a free port.
func checkAddress(a string, zero bool) error {
	host, port, err := net.SplitHostPort(a)
	if err != nil {
		return fmt.Errorf("%w: %q is not a host:port address", ErrInvalidValue, a)
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 && !zero {
		return fmt.Errorf("%w: %q has no valid port", ErrInvalidValue, a)
	}
	if host == "" {
		return fmt.Errorf("%w: %q has no host; use 127.0.0.1 for this machine only, 0.0.0.0 for all of its addresses", ErrInvalidValue, a)
	}
	return nil
}

func isUnspecified(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsUnspecified()
}

func (c *Config) checkReplication() error {
	nodes, automatic := c.Nodes(), c.ReplicationFactor == 0 && c.Kafka[DefaultReplicationFactor] == ""
	both := []struct {
		key, kafka string
		value      *int
		automatic  int
	}{
		{"replication_factor", "default.replication.factor", &c.ReplicationFactor, min(3, nodes)},
		{"min_insync_replicas", "min.insync.replicas", &c.MinInsyncReplicas, 1 + min(1, nodes/3)},
	}
	for _, b := range both {
		if *b.value < 0 || *b.value > 32767 {
			return c.where(b.key, fmt.Errorf("%s: %w: %d", b.key, ErrInvalidValue, *b.value))
		}
		if text, ok := c.Kafka[b.kafka]; ok {
			n, err := strconv.Atoi(text)
			if err != nil {
				return c.where(kafkaPrefix+b.kafka, fmt.Errorf("%s: %w: %q is not a number", b.kafka, ErrInvalidValue, text))
			}
			if *b.value != 0 && *b.value != n {
				return c.where(kafkaPrefix+b.kafka, fmt.Errorf("%w: %s is %d and %s is %d (%s)", ErrContradiction, b.kafka, n, b.key, *b.value, c.Source(b.key)))
			}
			*b.value = n
		}
		if *b.value == 0 {
			*b.value = b.automatic
		}
	}
	replicas := c.ReplicationFactor
	switch founds := c.founds(); {
	case founds && replicas > nodes:
		return c.where("replication_factor", fmt.Errorf("%w: replication_factor is %d, but a new cluster would have %d node(s); add [[peers]], or if the cluster exists, set cluster_id",
			ErrContradiction, replicas, nodes))
	case !founds && automatic: // the cluster may have grown
		replicas = 3
	}
	if c.MinInsyncReplicas > replicas {
		return c.where("min_insync_replicas", fmt.Errorf("%w: min_insync_replicas is %d, but replication_factor is %d: no write with acks=all could succeed",
			ErrContradiction, c.MinInsyncReplicas, replicas))
	}
	return nil
}

func (c *Config) checkForms() error {
	if !slices.Contains([]string{"text", "json"}, c.LogFormat) {
		return c.where("log_format", fmt.Errorf("log_format: %w: %q is neither text nor json", ErrInvalidValue, c.LogFormat))
	}
	if levels := []string{"debug", "info", "warn", "error"}; !slices.Contains(levels, c.LogLevel) {
		return c.where("log_level", fmt.Errorf("log_level: %w: %q is not one of %s", ErrInvalidValue, c.LogLevel, strings.Join(levels, ", ")))
	}
	const leastWAL = 256 << 20
	if c.WALBytes < leastWAL {
		return c.where("wal_max_bytes", fmt.Errorf("wal_max_bytes: %w: %d; it must be at least %d", ErrInvalidValue, c.WALBytes, leastWAL))
	}
	const leastFree = 64 << 20 // one file of the node WAL: with less, a WAL file or segment may not fit although appends are accepted
	if c.MinFreeBytes < leastFree {
		return c.where("min_free_bytes", fmt.Errorf("min_free_bytes: %w: %d; it must be at least %d", ErrInvalidValue, c.MinFreeBytes, leastFree))
	}
	const leastProducers = 1 << 20
	if c.ProducerBytes != 0 && c.ProducerBytes < leastProducers {
		return c.where("producer_state_bytes", fmt.Errorf("producer_state_bytes: %w: %d; it must be 0 or at least %d", ErrInvalidValue, c.ProducerBytes, leastProducers))
	}
	return cmp.Or(c.checkNamedInMetrics("metrics_max_topics", c.MetricsMaxTopics), c.checkNamedInMetrics("metrics_max_groups", c.MetricsMaxGroups))
}

func (c *Config) checkNamedInMetrics(key string, n int) error {
	if n < 0 || n > maxNamedInMetrics {
		return c.where(key, fmt.Errorf("%s: %w: %d; it must be from 0 to %d", key, ErrInvalidValue, n, maxNamedInMetrics))
	}
	return nil
}

// checkExposure refuses non-loopback listeners without TLS and authentication unless they are listed in "insecure".
func (c *Config) checkExposure() error {
	names := []string{"kafka", "wal", "raft", "http", "key"}
	for _, n := range c.Insecure {
		if !slices.Contains(names, n) {
			return c.where("insecure", fmt.Errorf("insecure: %w: %q is not a listener%s", ErrInvalidValue, n, didYouMean(n, names)))
		}
	}
	for _, l := range c.ports() {
		if l.address == HTTPOff || l.protected || slices.Contains(c.Insecure, l.name) || isLoopback(l.address) {
			continue
		}
		return c.where(l.key, fmt.Errorf("%w: %s = %q is reachable from other machines without TLS and authentication; bind to 127.0.0.1, require certificates or passwords (docs/security.md), or allow it: insecure = [%q]",
			ErrInsecure, l.key, l.address, l.name))
	}
	return nil
}

// isLoopback reports whether the address can only be reached from this machine. A host name other than localhost counts as reachable,
// because it may resolve to another address after the check.
func isLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	if host == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback()
}
