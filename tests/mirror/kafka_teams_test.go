//go:build kafka

package mirror

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/testkit/guide"
	"github.com/chronik-io/chronik/internal/testkit/realkafka"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// company has teams on Kafka and on Chronik. Both clusters check logins and ACLs.
type company struct {
	*testing.T
	k         *realkafka.Cluster
	old, next *side    // reached without a login, as a super user
	logins    []string // where users log in to next
	dir       string   // of the login files
	teams     []*team
}

// Three teams follow the part "Team by team" of docs/mirroring.md under load, one after another, and the last goes back (X27).
func TestKafkaTeamByTeam(t *testing.T) {
	t.Parallel()
	c := startCompany(t)
	c.add(&team{name: "web"})
	c.add(&team{name: "mail", transactions: true, share: true})
	c.add(&team{name: "shop", transactions: true})
	c.allWork()
	var part *guide.Chapter
	var printed string
	for _, m := range c.teams {
		part, _ = readGuide(t)
		printed = c.move(part, m)
	}
	c.goBack(part, c.teams[2], printed)
	part.End()
	for _, m := range c.teams {
		m.drain()
		m.verify()
	}
}

func startCompany(t *testing.T) *company {
	c := &company{T: t, dir: t.TempDir()}
	c.k = realkafka.Start(t, realkafka.Options{Authorizer: true, Secured: "SASL_PLAINTEXT", Properties: `sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.secured.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
super.users=User:ANONYMOUS;User:admin
group.share.min.heartbeat.interval.ms=500
group.share.heartbeat.interval.ms=500`})
	nodes := testcluster.StartCluster(t, 3, testcluster.Options{Env: []string{fast}, NodeConfig: func(int) string {
		login := testcluster.FreeAddress(t)
		c.logins = append(c.logins, login)
		return fmt.Sprintf(`mirrors_dir = %q
[kafka]
listeners = 'PLAINTEXT://KAFKA,SASL_PLAINTEXT://%s'
authorizer.class.name = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
super.users = 'User:ANONYMOUS'
group.initial.rebalance.delay.ms = 0
`, c.dir, login)
	}})
	c.old, c.next = connect(t, c.k.Addresses()), connect(t, nodes.Addresses())
	c.old.addUser("admin")
	c.old.addUser("mirror")
	c.login("kafka", "admin")
	for _, right := range rights("User:mirror") {
		c.old.grant(right)
	}
	return c
}

func (c *company) file(name string) string { return filepath.Join(c.dir, name+".properties") }

// login writes a login file for Kafka.
func (c *company) login(name, user string) {
	properties := "bootstrap.servers=" + c.k.Brokers[0].Secured + "\n" + strings.Replace(scramLogin(user, password), "SASL_SSL", "SASL_PLAINTEXT", 1)
	c.old.must(os.WriteFile(c.file(name), []byte(properties), 0o600))
}

// as returns a cluster as a team reaches it, once each address accepts the team's login.
func (c *company) as(m *team, seeds ...string) *side {
	c.Helper()
	s := connect(c.T, seeds, kgo.SASL(scram.Auth{User: m.name, Pass: password}.AsSha512Mechanism()))
	for _, seed := range seeds {
		cl := s.client(kgo.SeedBrokers(seed))
		s.eventually("the login of "+m.name, func() error { return cl.Ping(s.ctx()) })
	}
	return s
}

func (c *company) onKafka(m *team) *side { return c.as(m, c.k.Brokers[0].Secured) }

// add starts a team on Kafka. It may use the names that begin with its own.
func (c *company) add(m *team) {
	c.old.addUser(m.name)
	c.old.createReady(m.topic(), teamPartitions)
	user, prefix := "User:"+m.name, m.name+"."
	for _, right := range []*kadm.ACLBuilder{allow(user, kadm.OpRead).Topics(prefix).Groups(prefix), allow(user, kadm.OpWrite).Topics(prefix).TransactionalIDs(prefix)} {
		c.old.grant(right.ResourcePatternType(kadm.ACLPatternPrefixed))
	}
	if m.share {
		c.old.ctl("config set group/" + m.group() + " share.isolation.level=read_committed share.auto.offset.reset=earliest")
	}
	m.received = map[string]int{}
	m.start(c.onKafka(m))
	c.teams = append(c.teams, m)
}

// allWork waits until each team has written and read more.
func (c *company) allWork() {
	c.Helper()
	for _, m := range c.teams {
		m.awaitWrites()
		m.awaitReads()
	}
}

var counts = regexp.MustCompile(`[0-9][0-9,]*`)

// do types a command for a team. Only names, the address and what is given are replaced.
func (c *company) do(command guide.Command, m *team, oldNew ...string) string {
	c.Helper()
	r := strings.NewReplacer(append(oldNew, "shop", m.name, "kafka1:9092", c.k.Brokers[0].Secured, "kafka.properties", c.file("kafka"))...)
	command = guide.Command{Line: r.Replace(command.Line), Output: r.Replace(command.Output)}
	out, code := c.next.screen(command.Line, "")
	c.Logf("$ %s\n%s", command.Line, out)
	c.next.must(command.Check(out, code, counts))
	return out
}

// move moves a team to Chronik, and returns what promote has printed.
func (c *company) move(part *guide.Chapter, m *team) (printed string) {
	c.login(m.name, "mirror")
	c.check("the missing user", contains(c.do(part.Take("mirror create"), m), "Create these users", m.name))
	c.next.awaitStatus(m.name, "the first copy", func(s *chronikapi.MirrorStatus) bool {
		return len(s.Topics) == 1 && s.Topics[0].State == chronikapi.MirrorFollowing
	})
	c.allWork()
	c.check("the running clients", contains(c.do(part.Take("--dry-run"), m), "Would wait", m.group()))
	c.next.addUser(m.name)
	if m.share { // settings of groups are not copied; a group without a position would begin at the end
		c.next.ctl("config set group/" + m.group() + " share.isolation.level=read_committed")
	}

	m.stop()
	printed = c.do(part.Take("mirror promote"), m)
	c.old.lockOut(c.k, printed, "--command-config", c.file("kafka"))
	c.awaitLockOut(m, 1)
	c.check("a forgotten producer", differ[error](m.at.write(m.at.client(), m.topic(), 0, "forgotten"), kerr.TopicAuthorizationFailed))
	m.start(c.as(m, c.logins...))
	c.allWork()
	if first := c.teams[0]; m != first {
		c.check("a write to another team's topic", differ[error](m.at.write(m.at.client(), first.topic(), 0, "foreign"), kerr.TopicAuthorizationFailed))
	}
	c.next.eventually("a status without findings", func() error {
		if o := c.next.start("mirror status")(); o.code != 0 {
			return errors.New(o.text())
		}
		return nil
	})
	return printed
}

func (c *company) check(what string, err error) {
	c.Helper()
	c.next.check(what, err)
}

// awaitLockOut waits until Kafka has that many DENY entries on a team's topic.
func (c *company) awaitLockOut(m *team, entries int) {
	c.Helper()
	c.old.eventually("the lock-out", func() error { return differ(strings.Count(strings.Join(c.old.acls(), ""), m.topic()+" DENY"), entries) })
}

var cutOverOffset = regexp.MustCompile(`cut over at offset (\d+)`)

func (c *company) goBack(part *guide.Chapter, m *team, printed string) {
	m.drain()
	offsets := cutOverOffset.FindAllStringSubmatch(c.do(part.Take("--partitions"), m), -1)
	c.next.must(differ(len(offsets), teamPartitions))
	c.old.lockOut(c.k, strings.ReplaceAll(printed, " --add ", " --remove --force "), "--command-config", c.file("kafka"))
	c.awaitLockOut(m, 0)
	pipe, here, there := part.Take("produce"), part.Take("wc -l"), part.Take("wc -l")
	for p, offset := range offsets {
		count := func(command guide.Command) string {
			return counts.FindString(c.do(command, m, "-p 0", fmt.Sprint("-p ", p), "4000", offset[1]))
		}
		copied := strings.ReplaceAll(count(pipe), ",", "")
		c.check("the counts", differ([]string{count(here), count(there)}, []string{copied, copied}))
	}
	c.do(part.Take("group seek"), m)
	m.start(c.onKafka(m))
	c.do(part.Take("mirror delete"), m)
	c.allWork()
}
