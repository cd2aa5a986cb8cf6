package config

import (
	"fmt"
	"slices"
	"strings"
)

// unsupportedGroup lists broker settings of Kafka that are not implemented, for the same reason. Names are separated by white space.
type unsupportedGroup struct {
	why      string
	static   string
	dynamic  string   // those that Kafka can change at run time
	harmless []string // the values of refused settings that ask for nothing but what happens anyway, besides the empty one
}

// ignoredGroups are accepted with a warning.
var ignoredGroups = []unsupportedGroup{
	{why: noStreams,
		static: `group.streams.heartbeat.interval.ms group.streams.initial.rebalance.delay.ms group.streams.max.assignment.interval.ms
			group.streams.max.heartbeat.interval.ms group.streams.max.session.timeout.ms group.streams.max.size group.streams.max.standby.replicas
			group.streams.min.assignment.interval.ms group.streams.min.heartbeat.interval.ms group.streams.min.session.timeout.ms
			group.streams.num.standby.replicas group.streams.session.timeout.ms`,
		dynamic: `group.streams.assignment.interval.ms`},
	{why: "the section [store] sets up tiered storage, which has no plug-ins and fixed budgets",
		static: `remote.log.manager.copy.quota.window.num remote.log.manager.copy.quota.window.size.seconds remote.log.manager.fetch.quota.window.num
			remote.log.manager.fetch.quota.window.size.seconds remote.log.manager.task.interval.ms remote.log.manager.thread.pool.size
			remote.log.metadata.custom.metadata.max.bytes remote.log.metadata.manager.class.name remote.log.metadata.manager.class.path
			remote.log.metadata.manager.impl.prefix remote.log.metadata.manager.listener.name remote.log.reader.max.pending.tasks
			remote.log.storage.manager.class.name remote.log.storage.manager.class.path remote.log.storage.manager.impl.prefix
			remote.log.storage.system.enable`,
		dynamic: `follower.fetch.last.tiered.offset.enable remote.fetch.max.wait.ms remote.list.offsets.request.timeout.ms
			remote.log.index.file.cache.total.size.bytes remote.log.manager.copier.thread.pool.size remote.log.manager.copy.max.bytes.per.second
			remote.log.manager.expiration.thread.pool.size remote.log.manager.fetch.max.bytes.per.second remote.log.manager.follower.thread.pool.size
			remote.log.reader.threads`},
	{why: "Kerberos and delegation tokens are not supported",
		static: `delegation.token.expiry.check.interval.ms delegation.token.expiry.time.ms delegation.token.max.lifetime.ms`,
		dynamic: `sasl.kerberos.kinit.cmd sasl.kerberos.min.time.before.relogin sasl.kerberos.principal.to.local.rules sasl.kerberos.service.name
			sasl.kerberos.ticket.renew.jitter sasl.kerberos.ticket.renew.window.factor`},
	{why: "permissions come from ACLs, not from the scope of a token",
		static: `sasl.oauthbearer.scope.claim.name`},
	{why: "nodes do not log in anywhere, and authenticate each other by their certificates",
		static: `sasl.client.callback.handler.class sasl.login.callback.handler.class sasl.login.class sasl.login.connect.timeout.ms
			sasl.login.read.timeout.ms sasl.login.retry.backoff.max.ms sasl.login.retry.backoff.ms sasl.mechanism.controller.protocol
			sasl.oauthbearer.assertion.algorithm sasl.oauthbearer.assertion.claim.aud sasl.oauthbearer.assertion.claim.exp.seconds
			sasl.oauthbearer.assertion.claim.iss sasl.oauthbearer.assertion.claim.jti.include sasl.oauthbearer.assertion.claim.nbf.seconds
			sasl.oauthbearer.assertion.claim.sub sasl.oauthbearer.assertion.file sasl.oauthbearer.assertion.private.key.file
			sasl.oauthbearer.assertion.template.file sasl.oauthbearer.client.credentials.client.id sasl.oauthbearer.jwt.retriever.class
			sasl.oauthbearer.scope sasl.oauthbearer.token.endpoint.url`,
		dynamic: `sasl.login.refresh.buffer.seconds sasl.login.refresh.min.period.seconds sasl.login.refresh.window.factor sasl.login.refresh.window.jitter
			sasl.mechanism.inter.broker.protocol ssl.endpoint.identification.algorithm`},
	{why: "TLS is set up by the PEM files tls.ca, tls.cert and tls.key",
		static:  `ssl.allow.dn.changes ssl.allow.san.changes`,
		dynamic: `ssl.keymanager.algorithm ssl.keystore.type ssl.protocol ssl.trustmanager.algorithm ssl.truststore.type`},
	{why: "one cleaner runs, within log.cleaner.dedupe.buffer.size and log.cleaner.io.max.bytes.per.second",
		dynamic: `log.cleaner.io.buffer.load.factor log.cleaner.io.buffer.size log.cleaner.threads`},
	{why: "every record is on disk before it is acknowledged",
		static: `log.flush.offset.checkpoint.interval.ms log.flush.scheduler.interval.ms log.flush.start.offset.checkpoint.interval.ms
			replica.high.watermark.checkpoint.interval.ms`},
	{why: "a broker has one data directory",
		static: `alter.log.dirs.replication.quota.window.num alter.log.dirs.replication.quota.window.size.seconds log.dir.failure.timeout.ms
			num.replica.alter.log.dirs.threads`,
		dynamic: `cordoned.log.dirs`},
	{why: "leaders push records to their followers",
		static: `replica.fetch.backoff.ms replica.fetch.max.bytes replica.fetch.min.bytes replica.fetch.response.max.bytes replica.fetch.wait.max.ms
			replica.socket.receive.buffer.bytes replica.socket.timeout.ms`,
		dynamic: `num.replica.fetchers`},
	{why: "a follower leaves the ISR after lagging for 5 seconds",
		static: `replica.lag.time.max.ms`},
	{why: "a node that stops always hands over its partitions",
		static: `controlled.shutdown.enable`},
	{why: "the controller and the metadata log have fixed timeouts and sizes",
		static: `broker.heartbeat.interval.ms broker.session.timeout.ms controller.quorum.append.linger.ms controller.quorum.auto.join.enable
			controller.quorum.election.backoff.max.ms controller.quorum.election.timeout.ms controller.quorum.fetch.max.bytes
			controller.quorum.fetch.snapshot.max.bytes controller.quorum.fetch.timeout.ms controller.quorum.request.timeout.ms
			controller.quorum.retry.backoff.ms controller.socket.timeout.ms initial.broker.registration.timeout.ms
			metadata.log.max.record.bytes.between.snapshots metadata.log.max.snapshot.interval.ms metadata.log.segment.bytes metadata.log.segment.ms
			metadata.max.idle.interval.ms metadata.max.retention.bytes metadata.max.retention.ms request.timeout.ms`},
	{why: "quotas and throttles are not measured in windows",
		static: `controller.quota.window.num controller.quota.window.size.seconds quota.window.num quota.window.size.seconds replication.quota.window.num
			replication.quota.window.size.seconds`},
	{why: "only the quota connection_creation_rate limits how fast clients connect",
		dynamic: `max.connection.creation.rate`},
	{why: "metrics are served on the http port",
		static: `kafka.metrics.polling.interval.secs kafka.metrics.reporters metrics.num.samples metrics.recording.level metrics.sample.window.ms
			telemetry.max.bytes`,
		dynamic: `metric.reporters`},
	{why: "writes of transactions are always verified",
		dynamic: `transaction.partition.verification.enable`},
	{why: "two-phase commit is not supported",
		static: `transaction.two.phase.commit.enable`},
	{why: "the coordinators of groups and transactions need no tuning",
		static: `add.partitions.to.txn.retry.backoff.max.ms add.partitions.to.txn.retry.backoff.ms group.coordinator.append.linger.ms
			group.coordinator.background.threads group.coordinator.threads offsets.load.buffer.size offsets.topic.compression.codec
			share.coordinator.append.linger.ms share.coordinator.load.buffer.size share.coordinator.state.topic.compression.codec
			share.coordinator.threads share.fetch.purgatory.purge.interval.requests
			transaction.abort.timed.out.transaction.cleanup.interval.ms transaction.remove.expired.transaction.cleanup.interval.ms
			transaction.state.log.load.buffer.size`,
		dynamic: `group.coordinator.cached.buffer.max.bytes share.coordinator.cached.buffer.max.bytes`},
	{why: "the node sizes its threads, queues and socket buffers itself",
		static: `delete.records.purgatory.purge.interval.requests early.start.listeners fetch.purgatory.purge.interval.requests
			producer.purgatory.purge.interval.requests queued.max.request.bytes socket.connection.setup.timeout.max.ms
			socket.connection.setup.timeout.ms socket.listen.backlog.size socket.receive.buffer.bytes socket.send.buffer.bytes`,
		dynamic: `background.threads num.io.threads num.network.threads num.recovery.threads.per.data.dir`},
	{why: internalToKafka,
		static: `controller.performance.always.log.threshold.ms controller.performance.sample.period.ms group.consumer.regex.refresh.interval.ms
			group.share.initialize.retry.interval.ms group.share.persister.class.name internal.metadata.delete.delay.millis
			internal.metadata.log.segment.bytes internal.metadata.max.batch.size.in.bytes log.initial.task.delay.ms
			producer.id.expiration.check.interval.ms remote.log.index.file.cache.ttl.ms remote.log.manager.task.retry.backoff.max.ms
			remote.log.manager.task.retry.backoff.ms remote.log.manager.task.retry.jitter server.max.startup.time.ms
			share.coordinator.cold.partition.snapshot.interval.ms share.coordinator.state.topic.prune.interval.ms
			unclean.leader.election.interval.ms unstable.api.versions.enable unstable.feature.versions.enable`},
}

// internalToKafka is the reason for the settings that Kafka neither documents nor describes.
const internalToKafka = "it is internal to Kafka"

// refusedGroups would weaken security, expose a listener or endanger data if they were ignored. They include all of Kafka's secrets.
var refusedGroups = []unsupportedGroup{
	{why: "the node's certificate and key are the PEM files tls.cert and tls.key",
		static: `ssl.key.password ssl.keystore.certificate.chain ssl.keystore.key ssl.keystore.location ssl.keystore.password`},
	{why: "the trusted authorities are in the PEM file tls.ca",
		static: `ssl.truststore.certificates ssl.truststore.location ssl.truststore.password`},
	{why: "clients can use TLS 1.2 and 1.3 with Go's default cipher suites; restrict them in the clients or in a proxy",
		static:   `ssl.cipher.suites ssl.enabled.protocols`,
		harmless: []string{"TLSv1.2,TLSv1.3", "TLSv1.3,TLSv1.2"}},
	{why: "Java's providers cannot be loaded; tls.cert turns on Go's TLS",
		static: `security.providers ssl.engine.factory.class ssl.provider ssl.secure.random.implementation`},
	{why: "nodes connect to each other at bind.wal and bind.raft, and every entry of listeners serves clients",
		static: `controller.listener.names inter.broker.listener.name`},
	{why: "connections between nodes use TLS if tls.ca, tls.cert and tls.key are set",
		static:   `security.inter.broker.protocol`,
		harmless: []string{"PLAINTEXT"}},
	{why: "[[peers]] lists the founders of a cluster, and without it each node founds its own",
		static: `controller.quorum.bootstrap.servers controller.quorum.voters`},
	{why: "users are created with chronikctl user create, and tokens are checked with sasl.oauthbearer.jwks.endpoint.url",
		static: `sasl.jaas.config sasl.server.callback.handler.class`},
	{why: "tokens are checked with sasl.oauthbearer.jwks.endpoint.url, expected.issuer and expected.audience",
		static:   `sasl.oauthbearer.jwt.validator.class`,
		harmless: []string{"org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator"}},
	{why: "the issuer's clock may always differ by 30 seconds; use tokens that expire earlier",
		static:   `sasl.oauthbearer.clock.skew.seconds`,
		harmless: []string{"30"}},
	{why: "nothing uses this secret, and settings are not kept secret; remove it",
		static: `delegation.token.secret.key sasl.oauthbearer.assertion.private.key.passphrase sasl.oauthbearer.client.credentials.client.secret`},
	{why: "Java classes cannot be loaded; ssl.principal.mapping.rules and sasl.oauthbearer.sub.claim.name choose the name of a client",
		static:   `principal.builder.class`,
		harmless: []string{"org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"}},
	{why: "Java classes cannot be loaded; limit clients with ACLs and quotas",
		static: `alter.config.policy.class.name client.quota.callback.class create.topic.policy.class.name`},
	{why: "placeholders in values are not replaced; pass such values in CHRONIK_KAFKA_ variables",
		static: `config.providers`},
	{why: "max.connections.per.ip applies to every address; keep an address out with an ACL or a firewall",
		static: `max.connections.per.ip.overrides`},
	{why: "the metadata log is in data_dir",
		static: `metadata.log.dir`},
	{why: "topics whose cleanup.policy has compact are always compacted; an empty policy keeps all records",
		static:   `log.cleaner.enable`,
		harmless: []string{"true"}},
}

// maxIgnoredBytes limits the value of a setting in ignoredGroups, which may otherwise be any text.
const maxIgnoredBytes = 1024

// unsupportedSettings are the settings of all groups, sorted by name.
var unsupportedSettings = func() []Setting {
	var all []Setting
	add := func(names string, s Setting) {
		for name := range strings.FieldsSeq(names) {
			s.Name, s.Unlisted = name, true
			all = append(all, s)
		}
	}
	for _, g := range ignoredGroups {
		s := word("", "", nil, g.why).null().noEffect().checked(short)
		add(g.static, s.readOnly())
		add(g.dynamic, s.newlyDynamic())
	}
	for _, g := range refusedGroups {
		s := word("", "", append([]string{""}, g.harmless...), g.why).null().noEffect().readOnly()
		s.Refused, s.Doc = true, "Refused: "+g.why+"."
		add(g.static, s)
	}
	slices.SortFunc(all, func(a, b Setting) int { return strings.Compare(a.Name, b.Name) })
	return all
}()

// UnsupportedSettings returns the broker settings of Kafka that BrokerSettings lacks, sorted by name. The slice is read-only.
func UnsupportedSettings() []Setting { return unsupportedSettings }

func short(v string) error {
	if len(v) > maxIgnoredBytes {
		return fmt.Errorf("value must have at most %d bytes", maxIgnoredBytes)
	}
	return nil
}

// refusal returns an error if it would be unsafe to ignore the value. The error does not contain the value, which may be a secret.
func (s *Setting) refusal(value string) error {
	if !s.Refused || slices.Contains(s.oneOf, strings.Join(SplitList(value), ",")) {
		return nil
	}
	if len(s.oneOf) > 1 {
		return fmt.Errorf("%w: %s can only be %s: %s", ErrInvalidValue, s.Name, s.oneOf[1], s.NoEffect)
	}
	return fmt.Errorf("%w: %s is not supported: %s", ErrInvalidValue, s.Name, s.NoEffect)
}
