package realkafka

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Options configures Start.
type Options struct {
	Release string // Newest if empty
	Brokers int    // 1 if zero
	// Authorizer makes the brokers enforce ACLs. Clients of Broker.Address are superusers.
	Authorizer bool
	// Secured is the security protocol of a second listener, which is named SECURED, such as SASL_SSL. Empty for none.
	Secured string
	// Properties are lines that follow the default settings of each broker, and so replace them.
	Properties string
}

// Cluster is a running Kafka cluster.
type Cluster struct {
	Brokers []*Broker
	// Jars is the directory of the release's jars.
	Jars string

	t      testing.TB
	o      Options
	dir    string
	quorum string // the address of ZooKeeper, or of the controller in the first broker's process
}

// Broker is one broker. From 4.0 on, the process of the first one is also the only controller.
type Broker struct {
	ID      int32
	Address string // without TLS and login
	Secured string // empty without Options.Secured

	c *Cluster
	p *process
}

// Start starts a cluster, and returns when all its brokers serve clients.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	o.Release, o.Brokers = cmp.Or(o.Release, Newest), max(o.Brokers, 1)
	c := &Cluster{Jars: Jars(t, o.Release), t: t, o: o, dir: t.TempDir(), quorum: testcluster.FreeAddress(t)}
	if c.usesZooKeeper() {
		c.startZooKeeper()
	}
	clusterID := uuid.New()
	for id := range int32(o.Brokers) {
		b := &Broker{ID: id + 1, Address: testcluster.FreeAddress(t), c: c}
		if o.Secured != "" {
			b.Secured = testcluster.FreeAddress(t)
		}
		c.write(b.file(".properties"), b.properties())
		if !c.usesZooKeeper() {
			b.format(clusterID)
		}
		b.launch()
		c.Brokers = append(c.Brokers, b)
	}
	for _, b := range c.Brokers {
		b.p.await(t, b.serves)
	}
	return c
}

// Addresses returns the addresses of the brokers, without TLS and login.
func (c *Cluster) Addresses() []string {
	var all []string
	for _, b := range c.Brokers {
		all = append(all, b.Address)
	}
	return all
}

// Run runs one of Kafka's tools, and returns its output. The test fails if the tool does.
func (c *Cluster) Run(class string, args ...string) string {
	c.t.Helper()
	out, err := java(c.Jars, class, args...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s %q: %v\n%s", class, args, err, out)
	}
	return string(out)
}

// ACLTool returns the class that kafka-acls.sh runs.
func (c *Cluster) ACLTool() string {
	if isOld(c.o.Release) {
		return "kafka.admin.AclCommand"
	}
	return "org.apache.kafka.tools.AclCommand"
}

func (c *Cluster) usesZooKeeper() bool { return isOld(c.o.Release) }

func (c *Cluster) write(path, text string) {
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

func (c *Cluster) rename(from, to string) {
	if err := os.Rename(from, to); err != nil {
		c.t.Fatal(err)
	}
}

func (c *Cluster) startZooKeeper() {
	host, port, _ := strings.Cut(c.quorum, ":")
	base := filepath.Join(c.dir, "zookeeper")
	c.write(base+".properties", fmt.Sprintf("dataDir=%s\nclientPortAddress=%s\nclientPort=%s\nadmin.enableServer=false\ntickTime=500\n", base, host, port))
	p := startProcess(c.t, java(c.Jars, "org.apache.zookeeper.server.ZooKeeperServerMain", base+".properties"), base+".log")
	p.await(c.t, func() error { return listens(c.quorum) })
}

// Kill ends the broker with SIGKILL.
func (b *Broker) Kill() { b.p.end(os.Kill) }

// Stop shuts the broker down in order.
func (b *Broker) Stop() { b.p.end(syscall.SIGTERM) }

// Restart starts a broker that was killed or stopped, and returns when it serves clients.
func (b *Broker) Restart() {
	b.c.t.Helper()
	if b.c.usesZooKeeper() {
		time.Sleep(sessionTimeout + time.Second) // a broker exits if ZooKeeper still has its last session
	}
	b.launch()
	b.p.await(b.c.t, b.serves)
}

// Replace kills the only broker of a cluster without ZooKeeper, and starts an empty cluster with another id at its addresses. The result
// brings the first one back.
func (b *Broker) Replace() (restore func()) {
	b.c.t.Helper()
	b.Kill()
	b.c.rename(b.file(""), b.file(".first"))
	b.format(uuid.New())
	b.Restart()
	return func() {
		b.Kill()
		b.c.rename(b.file(""), b.file(".second"))
		b.c.rename(b.file(".first"), b.file(""))
		b.Restart()
	}
}

// CleanAgain makes the cleaner forget how far it has come. It removes tombstones and markers only in a later pass over a log, for which it
// would otherwise wait until there are new records.
func (b *Broker) CleanAgain() {
	b.c.write(b.file(".checkpoint"), "0\n0\n") // the version, and the number of entries
	b.c.rename(b.file(".checkpoint"), filepath.Join(b.file(""), "cleaner-offset-checkpoint"))
}

func (b *Broker) format(clusterID uuid.UUID) {
	b.c.Run("kafka.tools.StorageTool", "format", "--cluster-id="+clusterID.String(), "--config", b.file(".properties"))
}

func (b *Broker) file(suffix string) string {
	return filepath.Join(b.c.dir, fmt.Sprintf("kafka%d%s", b.ID, suffix))
}

func (b *Broker) launch() {
	b.p = startProcess(b.c.t, java(b.c.Jars, "kafka.Kafka", b.file(".properties")), b.file(".log"))
}

// serves returns nil if the broker lists itself in its metadata.
func (b *Broker) serves() error {
	if err := listens(b.Address); err != nil {
		return err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Address))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	m, err := kadm.NewClient(client).BrokerMetadata(ctx)
	if err != nil {
		return err
	}
	for _, listed := range m.Brokers {
		if listed.NodeID == b.ID {
			return nil
		}
	}
	return fmt.Errorf("broker %d is not registered", b.ID)
}

// sessionTimeout is how soon the cluster gives up on a silent broker.
const sessionTimeout = 6 * time.Second

func (b *Broker) properties() string {
	c, replicas := b.c, min(b.c.o.Brokers, 3)
	advertised, protocols := "PLAINTEXT://"+b.Address, "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"
	if b.Secured != "" {
		advertised, protocols = advertised+",SECURED://"+b.Secured, protocols+",SECURED:"+c.o.Secured
	}
	listeners, authorizer := advertised, "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	var text strings.Builder
	set := func(name string, value any) { fmt.Fprintf(&text, "%s=%v\n", name, value) }
	if c.usesZooKeeper() {
		authorizer = "kafka.security.authorizer.AclAuthorizer"
		set("broker.id", b.ID)
		set("zookeeper.connect", c.quorum)
		set("zookeeper.session.timeout.ms", sessionTimeout.Milliseconds())
		set("zookeeper.connection.timeout.ms", startTimeout.Milliseconds())
	} else {
		roles := "broker"
		if b.ID == 1 {
			roles, listeners = "broker,controller", listeners+",CONTROLLER://"+c.quorum
		}
		set("node.id", b.ID)
		set("process.roles", roles)
		set("controller.quorum.voters", "1@"+c.quorum)
		set("controller.listener.names", "CONTROLLER")
		set("broker.heartbeat.interval.ms", 500)
		set("broker.session.timeout.ms", sessionTimeout.Milliseconds())
		set("share.coordinator.state.topic.replication.factor", replicas)
		set("share.coordinator.state.topic.min.isr", 1)
		set("share.coordinator.state.topic.num.partitions", 3)
	}
	if c.o.Authorizer {
		set("authorizer.class.name", authorizer)
		set("super.users", "User:ANONYMOUS")
	}
	set("listeners", listeners)
	set("advertised.listeners", advertised)
	set("listener.security.protocol.map", protocols)
	set("inter.broker.listener.name", "PLAINTEXT")
	set("log.dirs", b.file(""))
	set("default.replication.factor", replicas)
	set("offsets.topic.replication.factor", replicas)
	set("offsets.topic.num.partitions", 3)
	set("transaction.state.log.replication.factor", replicas)
	set("transaction.state.log.min.isr", 1)
	set("transaction.state.log.num.partitions", 3)
	set("group.initial.rebalance.delay.ms", 0)
	set("log.cleaner.backoff.ms", 200)
	set("log.cleaner.dedupe.buffer.size", 16<<20)
	return text.String() + c.o.Properties + "\n"
}
