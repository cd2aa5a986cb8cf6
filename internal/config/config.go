package config

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
)

// The errors that Load wraps. The messages around them name the file, the line and the key.
var (
	// ErrUnknownKey is returned for an unknown key in the file or the environment.
	ErrUnknownKey = errors.New("unknown key")
	// ErrInvalidValue is returned for a value that has the wrong type or is out of bounds.
	ErrInvalidValue = errors.New("invalid value")
	// ErrContradiction is returned when two settings contradict each other.
	ErrContradiction = errors.New("contradiction")
	// ErrInsecure is returned for a non-loopback listener without TLS and authentication that is not listed in "insecure".
	ErrInsecure = errors.New("insecure listener")
	// ErrSyntax is returned when the file is not valid TOML.
	ErrSyntax = errors.New("not valid TOML")
)

// HTTPOff is the value of the http key that disables the http listener.
const HTTPOff = "off"

// Addresses are the host:port addresses of a node's three protocol listeners.
type Addresses struct {
	Kafka string // clients and tools
	WAL   string // node to node
	Raft  string // election and membership
}

// Peer is one founder of the cluster, or a later member whose address may have changed.
type Peer struct {
	ID int32
	Addresses
}

// Config is the validated configuration of one node.
type Config struct {
	File              string // path of the configuration file; "" if there is none
	NodeID            int32
	ClusterID         string   // the only cluster that this node belongs to; "" for any
	FoundAs           string   // the id of a cluster that this node founds, and of the one in its directory; "" for any
	Notes             []string // what Options.Fallback has ignored or changed
	MovedFrom         string   // the flag --moved-from; Load does not set it
	DataDir           string
	ReplicationFactor int // of new topics
	MinInsyncReplicas int // of new topics
	Bind              Addresses
	Advertise         Addresses // as configured; "" means the bound address
	TLS               TLSFiles
	MirrorsDir        string   // as configured; see MirrorLogins
	Peers             []Peer   // founders; empty for a cluster of one
	HTTP              string   // host:port or HTTPOff
	LogFormat         string   // "text" or "json"
	LogLevel          string   // "debug", "info", "warn" or "error"
	Insecure          []string // listeners that may bind non-loopback addresses without TLS and authentication
	WALBytes          int64    // maximum total size of the node WAL
	MinFreeBytes      int64    // free disk space below which appends are refused
	ProducerBytes     int64    // memory for the state of producers; 0: derived from the memory of the node
	WriteOnce         bool     // bulk goes straight to segments
	HTTPProfiles      bool     // the http port serves profiles
	MetricsMaxTopics  int      // topics that the metrics name
	MetricsMaxGroups  int      // groups that the metrics name
	Store             Store    // of backups and tiered topics
	Kafka             map[string]string
	emptyFile         bool // File has no settings
	sources           map[string]Source
	listeners         []Listener // without the addresses of the first one, which are Bind.Kafka and Advertise.Kafka
}

// SourceKind is the kind of place that a value comes from.
type SourceKind int

// The kinds, in ascending precedence.
const (
	FromDefault SourceKind = iota
	FromFallback
	FromFile
	FromEnv
	FromFlag
)

// Source is the origin of one key's value.
type Source struct {
	Kind SourceKind
	Name string // the flag, the environment variable, or the origin of a fallback
	Line int    // in the file, 1-based
}

// String returns the origin for reports and error messages, such as "line 3".
func (s Source) String() string {
	switch s.Kind {
	case FromFlag:
		return "flag --" + s.Name
	case FromEnv:
		return "environment " + s.Name
	case FromFallback:
		return s.Name
	case FromFile:
		return "line " + strconv.Itoa(s.Line)
	default:
		return "default"
	}
}

// Source returns the origin of a key such as "bind.kafka" or "kafka.num.partitions".
func (c *Config) Source(key string) Source { return c.sources[key] }

// MirrorLogins returns the directory with the login files of mirrors.
func (c *Config) MirrorLogins() string {
	switch {
	case c.MirrorsDir == "" && c.File == "":
		return "/etc/chronik/mirrors"
	case c.MirrorsDir == "":
		return filepath.Join(filepath.Dir(c.File), "mirrors")
	case c.Source("mirrors_dir").Kind == FromFile && !filepath.IsAbs(c.MirrorsDir):
		return filepath.Join(filepath.Dir(c.File), c.MirrorsDir)
	}
	return c.MirrorsDir
}

// Nodes returns the number of founders of the cluster.
func (c *Config) Nodes() int { return max(1, len(c.Peers)) }

// Joins reports whether this node joins the cluster of its peers, because it is not one of the founders.
func (c *Config) Joins() bool {
	return len(c.Peers) > 0 && !slices.ContainsFunc(c.Peers, func(p Peer) bool { return p.ID == c.NodeID })
}

// founds reports whether the node would found a cluster. Otherwise Peers says nothing about the size of its cluster.
func (c *Config) founds() bool {
	_, err := os.Stat(filepath.Join(c.DataDir, "meta.properties"))
	return err != nil && c.ClusterID == "" && !c.Joins()
}

// Value returns the value of a key as text, for reports.
func (c *Config) Value(key string) string {
	for _, k := range keys {
		if k.name == key {
			return k.get(c)
		}
	}
	return ""
}

// Keys returns the server's own keys in the order of the documentation, without peers and Kafka's settings.
func Keys() []string {
	names := make([]string, 0, len(keys))
	for _, k := range keys {
		names = append(names, k.name)
	}
	return names
}

// StaticKafka returns the Kafka settings that this node was started with, by Kafka's names: those in [kafka], and those for which
// Chronik has its own key. Settings that were not given are omitted, because their defaults may depend on the size of the cluster.
func (c *Config) StaticKafka() map[string]string {
	static := maps.Clone(c.Kafka)
	if static == nil {
		static = map[string]string{}
	}
	id := strconv.Itoa(int(c.NodeID))
	static["node.id"], static["broker.id"] = id, id
	static["log.dirs"] = c.DataDir
	if c.Source("replication_factor").Kind != FromDefault && c.ReplicationFactor > 0 {
		static["default.replication.factor"] = strconv.Itoa(c.ReplicationFactor)
	}
	if c.Source("min_insync_replicas").Kind != FromDefault && c.MinInsyncReplicas > 0 {
		static["min.insync.replicas"] = strconv.Itoa(c.MinInsyncReplicas)
	}
	return static
}
