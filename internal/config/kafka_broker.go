package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Names of the broker settings that the code uses.
const (
	AdvertisedListeners           = "advertised.listeners"
	AllowWithoutACL               = "allow.everyone.if.no.acl.found"
	AuthorizerAudit               = "authorizer.audit"
	AuthorizerClass               = "authorizer.class.name"
	AutoCreateTopics              = "auto.create.topics.enable"
	AutoLeaderRebalance           = "auto.leader.rebalance.enable"
	BrokerRack                    = "broker.rack"
	CleanerBackoffMs              = "log.cleaner.backoff.ms"
	CleanerBytesPerSecond         = "log.cleaner.io.max.bytes.per.second"
	CleanerDedupeBytes            = "log.cleaner.dedupe.buffer.size"
	ConnectionsMaxReauthMs        = "connections.max.reauth.ms"
	ConnectionsMaxIdleMs          = "connections.max.idle.ms"
	FailedAuthenticationDelayMs   = "connection.failed.authentication.delay.ms"
	DefaultReplicationFactor      = "default.replication.factor"
	DeleteTopicEnable             = "delete.topic.enable"
	FetchMaxBytes                 = "fetch.max.bytes"
	FetchSessionSlots             = "max.incremental.fetch.session.cache.slots"
	FollowerThrottledRate         = "follower.replication.throttled.rate"
	GroupInitialRebalanceDelayMs  = "group.initial.rebalance.delay.ms"
	GroupMaxSessionTimeoutMs      = "group.max.session.timeout.ms"
	GroupMaxSize                  = "group.max.size"
	GroupMinSessionTimeoutMs      = "group.min.session.timeout.ms"
	HealingDelayMs                = "healing.delay.ms"
	LeaderImbalanceInterval       = "leader.imbalance.check.interval.seconds"
	LeaderThrottledRate           = "leader.replication.throttled.rate"
	Listeners                     = "listeners"
	ListenerProtocols             = "listener.security.protocol.map"
	MaxConnections                = "max.connections"
	MaxConnectionsPerIP           = "max.connections.per.ip"
	NumPartitions                 = "num.partitions"
	OffsetMetadataMaxBytes        = "offset.metadata.max.bytes"
	OffsetsCommitTimeoutMs        = "offsets.commit.timeout.ms"
	OffsetsRetentionCheckMs       = "offsets.retention.check.interval.ms"
	OffsetsRetentionMinutes       = "offsets.retention.minutes"
	OffsetsTopicPartitions        = "offsets.topic.num.partitions"
	OffsetsTopicReplicationFactor = "offsets.topic.replication.factor"
	OffsetsTopicSegmentBytes      = "offsets.topic.segment.bytes"
	ProducerIDExpirationMs        = "producer.id.expiration.ms"
	ReplicaSelector               = "replica.selector.class"
	RequestPartitionLimit         = "max.request.partition.size.limit"
	RetentionCheckMs              = "log.retention.check.interval.ms"
	SASLMechanisms                = "sasl.enabled.mechanisms"
	TokenKeysURL                  = "sasl.oauthbearer.jwks.endpoint.url"
	TokenKeysCA                   = "sasl.oauthbearer.jwks.endpoint.ca.location"
	TokenKeysRefreshMs            = "sasl.oauthbearer.jwks.endpoint.refresh.ms"
	TokenKeysBackoffMs            = "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"
	TokenKeysBackoffMaxMs         = "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"
	SASLMaxReceiveSize            = "sasl.server.max.receive.size"
	TokenIssuer                   = "sasl.oauthbearer.expected.issuer"
	TokenAudience                 = "sasl.oauthbearer.expected.audience"
	TokenUserClaim                = "sasl.oauthbearer.sub.claim.name"
	SocketRequestMaxBytes         = "socket.request.max.bytes"
	SSLClientAuth                 = "ssl.client.auth"
	SSLPrincipalRules             = "ssl.principal.mapping.rules"
	SuperUsers                    = "super.users"
	TopicDeleteDelayMs            = "topic.delete.delay.ms"
	TransactionMaxTimeoutMs       = "transaction.max.timeout.ms"
	TransactionIDExpirationMs     = "transactional.id.expiration.ms"
	TransactionTopicMinISR        = "transaction.state.log.min.isr"
	TransactionTopicPartitions    = "transaction.state.log.num.partitions"
	TransactionTopicReplication   = "transaction.state.log.replication.factor"
	TransactionTopicSegmentBytes  = "transaction.state.log.segment.bytes"
)

// RackAwareSelector is the replica selector that directs consumers to a replica in their rack. Kafka's name and the short one are accepted.
const (
	RackAwareSelector      = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
	RackAwareSelectorShort = "RackAwareReplicaSelector"
)

// StandardAuthorizer is the authorizer that decides by the ACLs in the metadata log. Kafka's name and the short one are accepted.
const (
	StandardAuthorizer      = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	StandardAuthorizerShort = "StandardAuthorizer"
)

// brokerSettings are the broker settings that DescribeConfigs lists, sorted by name: those with an effect, and a few that clients look for.
// Kafka's other settings are in unsupportedSettings. Defaults for topics can be changed at run time: a partition uses the new value as soon
// as the node applies the image that contains it.
var brokerSettings = sorted(groupBrokerSettings(), []Setting{
	list(AdvertisedListeners, "", nil, "The addresses that clients connect to, such as SSL://broker1.example.com:9093; default: those of listeners.").null().readOnly(),
	boolean(AllowWithoutACL, false, "Whether everyone may use a resource to which no ACL applies.").readOnly(),
	boolean(AuthorizerAudit, false, "Whether the authorizer only logs what it would deny. This setting and authorizer.class.name can be changed for all nodes with chronikctl cluster security.").readOnly(),
	word(AuthorizerClass, "", []string{"", StandardAuthorizer, StandardAuthorizerShort}, "The authorizer that enforces ACLs. If empty, all clients may perform all operations.").readOnly(),
	boolean(AutoCreateTopics, true, "Whether topics are created automatically on first use.").readOnly(),
	boolean(AutoLeaderRebalance, true, "Whether leadership returns to the preferred replicas automatically.").readOnly(),
	number("broker.id", TypeInt, -1, -1, "The id of this broker, from node_id.").derived(),
	word(BrokerRack, "", nil, "The rack of this broker. Replicas and voters are spread over racks where nodes allow it; chronikctl status checks that.").null().checked(notEmpty).readOnly(),
	topicDefault("compression.gzip.level"),
	topicDefault("compression.lz4.level"),
	topicDefault("compression.type"),
	topicDefault("compression.zstd.level"),
	number(FailedAuthenticationDelayMs, TypeInt, 100, 0, "The delay before the response to a failed authentication.").readOnly(),
	number(ConnectionsMaxIdleMs, TypeLong, 600000, 0, "Idle connections are closed after this time.").readOnly(),
	number(ConnectionsMaxReauthMs, TypeLong, 0, 0, "How long a client can use a connection until it has to authenticate again with SASL; 0 for no limit.").readOnly(),
	number(DefaultReplicationFactor, TypeInt, 1, 1, "Replicas of a new topic; if not set, three or the number of brokers, whichever is smaller.").atMost(math.MaxInt16).readOnly(),
	boolean(DeleteTopicEnable, true, "Whether topics may be deleted.").readOnly(),
	number(FetchMaxBytes, TypeInt, 57671680, 1024, "The maximum number of bytes returned for a fetch request.").readOnly(),
	number(FollowerThrottledRate, TypeLong, math.MaxInt64, 0, "Bytes per second that a broker receives for the replicas in follower.replication.throttled.replicas while they are out of sync.").deferred(throttles),
	number(GroupInitialRebalanceDelayMs, TypeInt, 3000, 0, "How long a new group waits for more members.").readOnly(),
	number(GroupMaxSessionTimeoutMs, TypeInt, 1800000, 1, "The maximum session timeout of a group member.").readOnly(),
	number(GroupMaxSize, TypeInt, math.MaxInt32, 1, "The maximum number of members of a group.").readOnly(),
	number(GroupMinSessionTimeoutMs, TypeInt, 6000, 1, "The minimum session timeout of a group member.").readOnly(),
	number(HealingDelayMs, TypeLong, -1, -1, "How long a node must be down until its replicas are rebuilt on other nodes; -1 for never. A new cluster sets 1800000. Only the value for all brokers counts.").checked(checkHealingDelay).allowing("-1, or at least 10000").onlyClusterWide(),
	number(LeaderImbalanceInterval, TypeLong, 300, 1, "How often the controller checks the balance of leaderships. A restarted broker gets its leaderships back at the second check.").atMost(86400).readOnly(),
	number(LeaderThrottledRate, TypeLong, math.MaxInt64, 0, "Bytes per second that a broker sends to replicas that are out of sync, for the partitions in leader.replication.throttled.replicas.").deferred(throttles),
	word(ListenerProtocols, "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT", nil, "The protocols of listeners whose names are not protocols, such as INTERNAL:PLAINTEXT,EXTERNAL:SSL.").readOnly(),
	list(Listeners, "PLAINTEXT://:9092", nil, "The addresses this broker listens on, such as PLAINTEXT://127.0.0.1:9092,SSL://10.0.0.1:9093. They replace bind.kafka and advertise.kafka.").readOnly(),
	number(CleanerBackoffMs, TypeLong, 15000, 1, "How often the broker checks which logs to compact.").newlyDynamic(),
	number(CleanerDedupeBytes, TypeLong, 128<<20, 1<<20, "Memory for the keys that one run of the log cleaner compares.").newlyDynamic(),
	topicDefault("log.cleaner.delete.retention.ms"),
	{Name: CleanerBytesPerSecond, Type: TypeDouble, Default: text("1.7976931348623157E308"), min: 1024, max: math.MaxFloat64, wasStatic: true,
		Doc: "The I/O limit of the log cleaner, in bytes per second."},
	topicDefault("log.cleaner.max.compaction.lag.ms"),
	topicDefault("log.cleaner.min.cleanable.ratio"),
	topicDefault("log.cleaner.min.compaction.lag.ms"),
	topicDefault("log.cleanup.policy"),
	list("log.dir", "/tmp/kafka-logs", nil, "The data directory, from data_dir.").derived(),
	list("log.dirs", "", nil, "The data directory, from data_dir.").null().derived(),
	topicDefault("log.flush.interval.messages"),
	topicDefault("log.flush.interval.ms").null(),
	topicDefault("log.index.interval.bytes"),
	topicDefault("log.index.size.max.bytes"),
	topicDefault("log.local.retention.bytes"),
	topicDefault("log.local.retention.ms"),
	topicDefault("log.message.timestamp.after.max.ms"),
	topicDefault("log.message.timestamp.before.max.ms"),
	topicDefault("log.message.timestamp.type"),
	topicDefault("log.preallocate"),
	topicDefault("log.retention.bytes"),
	number(RetentionCheckMs, TypeLong, 300000, 1, "How often the broker deletes the records that retention no longer keeps.").readOnly(),
	number("log.retention.hours", TypeInt, 168, -1, "Like log.retention.ms, in hours.").synonyms(retentionUnits...).readOnly(),
	number("log.retention.minutes", TypeInt, 0, -1, "Like log.retention.ms, in minutes.").null().synonyms(retentionUnits...).readOnly(),
	topicDefault("log.retention.ms").null(),
	number("log.roll.hours", TypeInt, 168, 1, "Like log.roll.ms, in hours.").synonyms(rollUnits...).readOnly(),
	number("log.roll.jitter.hours", TypeInt, 0, 0, noJitter).noEffect().synonyms(jitterUnits...).readOnly(),
	topicDefault("log.roll.jitter.ms").null(),
	topicDefault("log.roll.ms").null(),
	topicDefault("log.segment.bytes"),
	topicDefault("log.segment.delete.delay.ms"),
	number(MaxConnections, TypeInt, math.MaxInt32, 1, "The maximum number of client connections.").readOnly(),
	number(MaxConnectionsPerIP, TypeInt, math.MaxInt32, 1, "The maximum number of connections from one IP address.").readOnly(),
	number(FetchSessionSlots, TypeInt, 1000, 0, "The maximum number of incremental fetch sessions.").readOnly(),
	number(RequestPartitionLimit, TypeInt, 2000, 1, "The maximum number of partitions in a DescribeTopicPartitions response.").readOnly(),
	topicDefault("message.max.bytes"),
	topicDefault("min.insync.replicas"),
	number("node.id", TypeInt, 0, 0, "The id of this broker, from node_id.").null().derived(),
	number(NumPartitions, TypeInt, 1, 1, "Partitions of a new topic.").readOnly(),
	number(OffsetMetadataMaxBytes, TypeInt, 4096, 0, "The maximum size of the metadata of a committed offset.").readOnly(),
	number(OffsetsCommitTimeoutMs, TypeInt, 5000, 1, "How long an offset commit waits for the replicas.").readOnly(),
	number(OffsetsRetentionCheckMs, TypeLong, 600000, 1, "How often the broker checks for expired offsets.").readOnly(),
	number(OffsetsRetentionMinutes, TypeInt, 10080, 1, "How long the offsets of an empty group are kept.").readOnly(),
	number(OffsetsTopicPartitions, TypeInt, 50, 1, "Partitions of __consumer_offsets.").atMost(10_000).readOnly(),
	number(OffsetsTopicReplicationFactor, TypeShort, 3, 1, "Replicas of __consumer_offsets; if not set, three or the number of brokers, whichever is smaller.").readOnly(),
	number(OffsetsTopicSegmentBytes, TypeInt, 104857600, 1<<20, "The segment size of __consumer_offsets.").readOnly(),
	list("process.roles", "", []string{"broker", "controller"}, "every node is both a broker and a possible controller").noEffect().checked(bothRoles).readOnly(),
	number(ProducerIDExpirationMs, TypeInt, 86400000, 1, "How long the state of an inactive idempotent producer is kept."),
	number("queued.max.requests", TypeInt, 500, 1, "the node limits the bytes of requests instead").noEffect().readOnly(),
	number("replica.alter.log.dirs.io.max.bytes.per.second", TypeLong, math.MaxInt64, 0, "a broker has one data directory").noEffect(),
	word(ReplicaSelector, "", []string{"", RackAwareSelector, RackAwareSelectorShort}, "Which replica consumers read from: the leader, or one in their rack.").null().readOnly(),
	list(SASLMechanisms, "", []string{"SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN", "OAUTHBEARER"}, "How clients of listeners with SASL can authenticate: SCRAM-SHA-512, SCRAM-SHA-256, and with TLS PLAIN and OAUTHBEARER; default: all of them.").null().readOnly(),
	list(TokenAudience, "", nil, "For OAUTHBEARER: the audiences of accepted tokens, one of which must be in the token.").null().readOnly(),
	word(TokenIssuer, "", nil, "For OAUTHBEARER: the issuer of accepted tokens.").null().readOnly(),
	word(TokenKeysCA, "", nil, "For OAUTHBEARER: a PEM file of the authorities that sign the issuer's certificate; default: those of the system.").null().readOnly(),
	number(TokenKeysRefreshMs, TypeLong, 3600000, 1000, "For OAUTHBEARER: how often the issuer's keys are read again, unless the issuer asks for a shorter time.").atMost(math.MaxInt64 / 1_000_000).readOnly(),
	number(TokenKeysBackoffMaxMs, TypeLong, 10000, 1, "For OAUTHBEARER: the longest pause between attempts to read the issuer's keys.").atMost(86400000).readOnly(),
	number(TokenKeysBackoffMs, TypeLong, 100, 1, "For OAUTHBEARER: the pause after the first failed attempt to read the issuer's keys. It doubles with each attempt.").atMost(86400000).readOnly(),
	word(TokenKeysURL, "", nil, "For OAUTHBEARER: where the issuer publishes its keys as a JWK set; an address with https, http or file.").null().checked(checkKeysURL).readOnly(),
	word(TokenUserClaim, "sub", nil, "For OAUTHBEARER: the claim with the name of the user.").readOnly(),
	number(SASLMaxReceiveSize, TypeInt, 0, 4096, "For OAUTHBEARER: the largest request before a client has authenticated, which limits the size of tokens; default: 64 KiB.").null().readOnly(),
	number(SocketRequestMaxBytes, TypeInt, 104857600, 1024, "The largest request.").readOnly(),
	word(SSLClientAuth, "none", []string{"none", "requested", "required"}, "Whether clients of TLS listeners present a certificate, signed by an authority in tls.clients.ca, or else in tls.ca.").readOnly(),
	word(SSLPrincipalRules, "DEFAULT", nil, "The rules that map client certificates to principal names: the first rule that matches applies.").checked(checkPrincipalRules).readOnly(),
	word(SuperUsers, "", nil, "The principals that may do everything, separated by semicolons, such as User:admin;User:CN=anna.").checked(checkPrincipals).readOnly(),
	number(TopicDeleteDelayMs, TypeLong, 86400000, 0, "How long a deleted topic can be restored with chronikctl topic restore. 0 deletes topics at once. Only the value for all brokers counts.").onlyClusterWide(),
	number(TransactionMaxTimeoutMs, TypeInt, 900000, 1, "The maximum timeout that a transactional producer may request.").readOnly(),
	number(TransactionTopicMinISR, TypeInt, 2, 1, "The min.insync.replicas with which __transaction_state is created; if not set, that of the cluster applies.").null().readOnly(),
	number(TransactionTopicPartitions, TypeInt, 50, 1, "Partitions of __transaction_state.").atMost(10_000).readOnly(),
	number(TransactionTopicReplication, TypeShort, 3, 1, "Replicas of __transaction_state; if not set, three or the number of brokers, whichever is smaller.").readOnly(),
	number(TransactionTopicSegmentBytes, TypeInt, 104857600, 1<<20, "The segment size of __transaction_state.").readOnly(),
	number(TransactionIDExpirationMs, TypeInt, 604800000, 1, "How long the state of an unused transactional id is kept.").readOnly(),
	topicDefault("unclean.leader.election.enable"),
})

var (
	retentionUnits = []Synonym{{"log.retention.ms", 1}, {"log.retention.minutes", 60_000}, {"log.retention.hours", 3_600_000}}
	rollUnits      = []Synonym{{"log.roll.ms", 1}, {"log.roll.hours", 3_600_000}}
	jitterUnits    = []Synonym{{"log.roll.jitter.ms", 1}, {"log.roll.jitter.hours", 3_600_000}}
)

// SplitPrincipals returns the principals in a value of super.users. They may contain commas.
func SplitPrincipals(v string) []string {
	var all []string
	for p := range strings.SplitSeq(v, ";") {
		if p = strings.TrimSpace(p); p != "" {
			all = append(all, p)
		}
	}
	return all
}

// bothRoles refuses a node that is meant to be only a broker or only a controller: it would hold data and vote all the same.
func bothRoles(v string) error {
	if len(SplitList(v)) == 1 {
		return errors.New("every node is both a broker and a possible controller; [[peers]] lists the first voters")
	}
	return nil
}

// FirstHealingDelayMs is the healing.delay.ms with which a cluster is founded, and which is suggested to older ones.
const FirstHealingDelayMs = "1800000"

func checkHealingDelay(v string) error {
	if ms, _ := strconv.ParseInt(v, 10, 64); ms != -1 && ms < 10_000 {
		return errors.New("it must be -1 or at least 10000")
	}
	return nil
}

func checkPrincipalRules(v string) error {
	_, err := ParsePrincipalRules(v)
	return err
}

func checkPrincipals(v string) error {
	for _, p := range SplitPrincipals(v) {
		if kind, name, ok := strings.Cut(p, ":"); !ok || kind == "" || name == "" {
			return fmt.Errorf("%q is not a principal: expected a form like User:anna", p)
		}
	}
	return nil
}

// topicDefault returns the broker setting that is the default of a topic setting. Everything but name and Doc is copied from the latter.
func topicDefault(name string) Setting {
	for _, t := range topicSettings {
		if i := slices.IndexFunc(t.Synonyms, func(s Synonym) bool { return s.Name == name }); i >= 0 {
			s := t
			s.Name, s.Doc = name, "The default of "+t.Name+" for topics that do not set it. "+t.Doc
			if len(t.Synonyms) == 1 {
				s.Synonyms = nil
			}
			return s
		}
	}
	panic("config: no topic setting has the synonym " + name) // a mistake in the table, which every start and test detects
}

// BrokerSettings returns the broker settings, sorted by name. The slice is read-only.
func BrokerSettings() []Setting { return brokerSettings }

// BrokerSetting returns the description of a broker setting, which may be an unsupported one, or nil.
func BrokerSetting(name string) *Setting {
	if s := find(brokerSettings, name); s != nil {
		return s
	}
	return find(unsupportedSettings, name)
}

// NormalizeBroker validates a broker setting from the configuration file and returns it as Kafka would print it.
func NormalizeBroker(name, value string) (string, error) {
	s := BrokerSetting(name)
	switch {
	case s == nil:
		return "", fmt.Errorf("%w: %s", ErrUnknownSetting, name)
	case s.Derived:
		return "", fmt.Errorf("%w: %s cannot be set: it is derived from another key. %s", ErrInvalidValue, name, s.Doc)
	}
	return s.Normalize(value)
}

// ErrReadOnly is returned for a change at run time of a setting that needs a restart.
var ErrReadOnly = errors.New("setting is read-only")

// NormalizeDynamicBroker validates a broker setting that is changed at run time and returns it as Kafka would print it.
func NormalizeDynamicBroker(name, value string) (string, error) {
	s := BrokerSetting(name)
	switch {
	case s == nil && strings.HasPrefix(name, "listener.name."):
		return "", fmt.Errorf("%w: %s is not supported: settings apply to all listeners", ErrUnknownSetting, name)
	case s == nil:
		return "", fmt.Errorf("%w: Unknown broker config name: %s", ErrUnknownSetting, name)
	case s.refusal(value) != nil:
		return "", s.refusal(value)
	case s.ReadOnly:
		return "", fmt.Errorf("%w: Cannot update these configs dynamically: %s", ErrReadOnly, name)
	}
	return s.Normalize(value)
}
