package config

import (
	"strconv"
	"strings"
)

// key is a scalar setting of the server. The table below is the only definition of the keys.
type key struct {
	name     string // dotted path in the file
	flag     string // command-line flag; "" if none
	fallback any    // default; the value has the same type: string, int, bool or []string
	doc      string
	get      func(*Config) string
	set      func(*Config, any) // the value has the type of fallback
}

// The defaults, which make a one-node cluster on loopback.
const (
	DefaultKafkaAddress = "127.0.0.1:9092"
	DefaultWALAddress   = "127.0.0.1:9291"
	DefaultRaftAddress  = "127.0.0.1:5001"
	DefaultHTTPAddress  = "127.0.0.1:6092"
	DefaultDataDir      = "./chronik-data"

	defaultWALBytes     = 1 << 30
	defaultMinFreeBytes = 256 << 20

	defaultNamedInMetrics = 1000
	maxNamedInMetrics     = 100_000
)

// keys is in the order of the documentation.
var keys = []key{
	{"node_id", "node-id", 1, "id of this node, unique in the cluster",
		func(c *Config) string { return strconv.Itoa(int(c.NodeID)) }, func(c *Config, v any) { c.NodeID = int32(v.(int)) }},
	{"data_dir", "data-dir", DefaultDataDir, "data directory of the node",
		func(c *Config) string { return c.DataDir }, func(c *Config, v any) { c.DataDir = v.(string) }},
	{"replication_factor", "", 0, "replicas of a new topic; 0 means three, or the number of nodes if that is smaller",
		func(c *Config) string { return strconv.Itoa(c.ReplicationFactor) }, func(c *Config, v any) { c.ReplicationFactor = v.(int) }},
	{"min_insync_replicas", "", 0, "in-sync replicas that must have a record before acks=all is acknowledged; 0 means two on three or more nodes, otherwise one",
		func(c *Config) string { return strconv.Itoa(c.MinInsyncReplicas) }, func(c *Config, v any) { c.MinInsyncReplicas = v.(int) }},
	textKey("bind.kafka", "kafka", DefaultKafkaAddress, "listen address for clients and tools", func(c *Config) *string { return &c.Bind.Kafka }),
	textKey("bind.wal", "wal", DefaultWALAddress, "listen address for other nodes", func(c *Config) *string { return &c.Bind.WAL }),
	textKey("bind.raft", "raft", DefaultRaftAddress, "listen address for Raft", func(c *Config) *string { return &c.Bind.Raft }),
	textKey("advertise.kafka", "", "", "address that clients connect to; default: the bound address", func(c *Config) *string { return &c.Advertise.Kafka }),
	textKey("advertise.wal", "", "", "address that other nodes connect to", func(c *Config) *string { return &c.Advertise.WAL }),
	textKey("advertise.raft", "", "", "address that other nodes connect to", func(c *Config) *string { return &c.Advertise.Raft }),
	textKey("tls.ca", "", "", "PEM file of the certificate authorities to trust", func(c *Config) *string { return &c.TLS.CA }),
	textKey("tls.cert", "", "", "PEM file of this node's certificate; with it, the listener for clients uses TLS", func(c *Config) *string { return &c.TLS.Cert }),
	textKey("tls.key", "", "", "PEM file of the certificate's private key", func(c *Config) *string { return &c.TLS.Key }),
	textKey("tls.clients.ca", "", "", "PEM file of the authorities whose certificates identify clients, instead of tls.ca; they never admit a node", func(c *Config) *string { return &c.TLS.Clients.CA }),
	textKey("tls.clients.cert", "", "", "PEM file of the certificate that clients see, instead of tls.cert", func(c *Config) *string { return &c.TLS.Clients.Cert }),
	textKey("tls.clients.key", "", "", "PEM file of the private key of tls.clients.cert", func(c *Config) *string { return &c.TLS.Clients.Key }),
	textKey("http", "http", DefaultHTTPAddress, "listen address for metrics, health and profiles; off disables it", func(c *Config) *string { return &c.HTTP }),
	textKey("log_format", "log-format", "text", "text or json", func(c *Config) *string { return &c.LogFormat }),
	textKey("log_level", "log-level", "info", "debug, info, warn or error", func(c *Config) *string { return &c.LogLevel }),
	{"insecure", "", []string{}, "listeners that may bind non-loopback addresses without TLS and authentication: kafka, wal, raft, http; key allows a private key that every user can read",
		func(c *Config) string { return strings.Join(c.Insecure, ",") }, func(c *Config, v any) { c.Insecure = v.([]string) }},
	{"wal_max_bytes", "", defaultWALBytes, "maximum total size of the node WAL in bytes",
		func(c *Config) string { return strconv.FormatInt(c.WALBytes, 10) }, func(c *Config, v any) { c.WALBytes = int64(v.(int)) }},
	{"min_free_bytes", "", defaultMinFreeBytes, "free disk space in bytes below which appends are refused",
		func(c *Config) string { return strconv.FormatInt(c.MinFreeBytes, 10) }, func(c *Config, v any) { c.MinFreeBytes = int64(v.(int)) }},
	textKey("cluster_id", "", "", "id of the cluster, to be set after its first start: the node then founds no cluster and joins no other one", func(c *Config) *string { return &c.ClusterID }),
	{"producer_state_bytes", "", 0, "memory in bytes for the producer ids that the partitions remember; 0 is 128 MiB, or less on a small node",
		func(c *Config) string { return strconv.FormatInt(c.ProducerBytes, 10) }, func(c *Config, v any) { c.ProducerBytes = int64(v.(int)) }},
	{"http_profiles", "", true, "whether the http port serves Go profiles at /debug/pprof/",
		func(c *Config) string { return strconv.FormatBool(c.HTTPProfiles) }, func(c *Config, v any) { c.HTTPProfiles = v.(bool) }},
	{"metrics_max_topics", "", defaultNamedInMetrics, "topics that this node's metrics name; the others are summed, and 0 shows no name",
		func(c *Config) string { return strconv.Itoa(c.MetricsMaxTopics) }, func(c *Config, v any) { c.MetricsMaxTopics = v.(int) }},
	{"metrics_max_groups", "", defaultNamedInMetrics, "consumer groups that this node's metrics name; the others are summed, and 0 shows no name",
		func(c *Config) string { return strconv.Itoa(c.MetricsMaxGroups) }, func(c *Config, v any) { c.MetricsMaxGroups = v.(int) }},
	{"write_once", "", true, "whether busy partitions write large batches straight to their segments instead of through the node WAL",
		func(c *Config) string { return strconv.FormatBool(c.WriteOnce) }, func(c *Config, v any) { c.WriteOnce = v.(bool) }},
	textKey("mirrors_dir", "", "", "directory with the login files of mirrors, NAME.properties; default: mirrors beside the configuration file, or /etc/chronik/mirrors without one", func(c *Config) *string { return &c.MirrorsDir }),
	textKey("store.url", "", "", "where backups and tiered topics are stored: s3://bucket/prefix, or a directory that all nodes share", func(c *Config) *string { return &c.Store.url }),
	textKey("store.credentials", "", "", "file with the keys for the bucket, or instance for the role of the machine or pod", func(c *Config) *string { return &c.Store.Credentials }),
	textKey("store.endpoint", "", "", "address of the S3 server, such as https://s3.example.com:9000; default: Amazon S3", func(c *Config) *string { return &c.Store.Endpoint }),
	textKey("store.region", "", "us-east-1", "region of the bucket", func(c *Config) *string { return &c.Store.Region }),
	textKey("store.ca", "", "", "PEM file of the authorities to trust for store.endpoint, instead of the system's", func(c *Config) *string { return &c.Store.CA }),
	textKey("store.backup_interval", "", "15m", "time between backups; 0 for none", func(c *Config) *string { return &c.Store.backupInterval }),
	textKey("store.backup_retention", "", "24h", "how long a backup is kept", func(c *Config) *string { return &c.Store.backupRetention }),
	textKey("store.sweep_interval", "", "24h", "time between the sweeps that delete unused objects", func(c *Config) *string { return &c.Store.sweepInterval }),
	textKey("store.encryption", "", "", "server-side encryption to request: AES256, aws:kms or aws:kms:dsse; default: the bucket's", func(c *Config) *string { return &c.Store.Encryption }),
	textKey("store.kms_key", "", "", "id or ARN of the KMS key", func(c *Config) *string { return &c.Store.KMSKey }),
	textKey("store.storage_class", "", "", "storage class of new objects, such as STANDARD_IA; default: the bucket's", func(c *Config) *string { return &c.Store.StorageClass }),
	{"store.upload_bytes_per_second", "", 0, "limit of this node's uploads to a bucket; 0 for none",
		func(c *Config) string { return strconv.Itoa(c.Store.UploadRate) }, func(c *Config, v any) { c.Store.UploadRate = v.(int) }},
}

// textKey returns a key with a string value.
func textKey(name, flag, fallback, doc string, field func(*Config) *string) key {
	return key{name: name, flag: flag, fallback: fallback, doc: doc,
		get: func(c *Config) string { return *field(c) },
		set: func(c *Config, v any) { *field(c) = v.(string) }}
}

// envName returns the environment variable of a key, such as CHRONIK_BIND_KAFKA for bind.kafka.
func envName(key string) string {
	return envPrefix + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(key))
}

const (
	envPrefix   = "CHRONIK_"
	kafkaPrefix = "kafka."
)

// peerKeys are the keys of one [[peers]] entry. host stands for the addresses with the default ports, which the later keys replace.
var peerKeys = []string{"id", "host", "kafka", "wal", "raft"}
