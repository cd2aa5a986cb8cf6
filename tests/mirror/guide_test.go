package mirror

import (
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/testkit/guide"
)

// varying matches sizes, times and the fill of disks.
var varying = regexp.MustCompile(`\b[0-9.]+( (B|KiB|%)|m?s\b)`)

// guideReader types the commands of the chapter. Only the hosts and ports, and TOPIC, are replaced.
type guideReader struct {
	old, next *side
	// lockOut runs the command for the source that promote has printed.
	lockOut func(printed string)
	// missTombstone halts a paused topic. If it is nil, the reader does not wait for the halts that take long.
	missTombstone func(topic string)

	chapter *guide.Chapter
}

// guideMirror is the name that a mirror of a cluster on loopback gets.
const guideMirror = "127.0.0.1"

// readGuide returns the part that TestKafkaTeamByTeam types, and the rest of the chapter.
func readGuide(t *testing.T) (teams, rest *guide.Chapter) {
	return guide.Split(t, "../../docs/mirroring.md", "Team by team")
}

// take returns the next command, which must contain some words.
func (g *guideReader) take(words, topic string) guide.Command {
	g.next.t.Helper()
	c := g.chapter.Take(words)
	hosts := strings.NewReplacer("kafka1:9092", g.old.seeds[0], "chronik1:9092", g.old.seeds[0], "kafka1", guideMirror)
	return guide.Command{Line: strings.ReplaceAll(hosts.Replace(c.Line), "TOPIC", topic), Output: hosts.Replace(c.Output)}
}

// try types a command, and compares the terminal with the chapter.
func (g *guideReader) try(c guide.Command, answer string) (string, error) {
	out, code := g.next.screen(c.Line, answer)
	out = strings.ReplaceAll(out, " -b "+strings.Join(g.next.seeds, ","), "") // the chapter's cluster has the default address
	return out, c.Check(out, code, varying)
}

// do types the next command once.
func (g *guideReader) do(words, topic, answer string) string {
	g.next.t.Helper()
	out, err := g.try(g.take(words, topic), answer)
	g.next.must(err)
	return out
}

func (g *guideReader) follow() {
	_, g.chapter = readGuide(g.next.t)
	g.fillSource()
	g.move()
	g.endHalts()
	g.failOver()
	g.chapter.End()
}

// create creates a topic on the source with the values 1 to n.
func (g *guideReader) create(topic string, n int, settings ...string) {
	configs := map[string]*string{}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		configs[name] = &value
	}
	created, err := g.old.adm.CreateTopic(g.old.ctx(), 1, -1, configs, topic)
	g.old.must(err)
	g.old.eventually("the broker learns of "+topic, func() error { // it may still have a deleted topic with this name
		listed, err := g.old.adm.ListTopics(g.old.ctx(), topic)
		return errors.Join(err, listed.Error(), differ(listed[topic].ID, created.ID))
	})
	var values []string
	for i := range n {
		values = append(values, strconv.Itoa(i+1))
	}
	g.old.must(g.old.write(g.old.client(), topic, 0, values...))
}

func (g *guideReader) fillSource() {
	g.create("orders", 10_000)
	g.create("customers", 1000, "cleanup.policy=compact")
	g.old.commit("billing", "orders", 0, 4000)
	g.old.types("chronikctl acl create billing read orders customers group/billing", 0)
	g.old.eventually("the ACLs", func() error { return differ(g.old.principalsWithACLs(), slices.Repeat([]string{"User:billing"}, 3)) })
}

func (g *guideReader) move() {
	g.do("mirror create", "", "")
	g.next.addUser("billing")
	status := g.take("mirror status", "")
	g.next.eventually("the copy", func() error { _, err := g.try(status, ""); return err })
	g.do("mirror verify", "", "")
	g.next.check("the groups", differ(strings.Contains(guide.Steady(g.do("status --groups", "", ""), varying), "billing ● equal"), true))
	g.lockOut(g.do("mirror promote", "", ""))
	g.old.eventually("the lockout", func() error {
		return differ(strings.Count(g.old.types("chronikctl acl list -o csv", 0), "deny"), 2)
	})
	g.do("consume", "", "")
	g.do("produce", "", "")
	g.next.check("the last record", differ(g.next.read("orders", 0)[10_000:], []string{"10000=10001"}))
	g.do("mirror delete", "", "")
}

// state waits until the first partition of a topic is in a state, or has halted with that code.
func (g *guideReader) state(topic, state string) {
	g.next.t.Helper()
	g.next.awaitStatus(guideMirror, topic+" is "+state, func(m *chronikapi.MirrorStatus) bool {
		return slices.ContainsFunc(m.Topics, func(t chronikapi.MirrorTopic) bool {
			return t.Topic == topic && (t.State == state || t.Partitions[0].HaltCode == state)
		})
	})
}

func (g *guideReader) endHalts() {
	for _, topic := range []string{"h-recreated", "h-unwanted", "h-wanted"} {
		g.create(topic, 1)
	}
	g.create("h-table", 1, "cleanup.policy=compact", "delete.retention.ms=1000")
	g.next.types("chronikctl mirror create --topics 'h-*' --no-acls --from "+g.old.seeds[0], 0)
	g.next.awaitFollowing(guideMirror, 4)
	g.next.types("chronikctl mirror pause h-table", 0)
	g.next.types("chronikctl mirror pause h-recreated", 0) // or it may halt as deleted before it is recreated
	deleted, err := g.old.adm.DeleteTopics(g.old.ctx(), "h-recreated", "h-unwanted", "h-wanted")
	g.old.must(errors.Join(err, deleted.Error()))
	missing := time.After(time.Minute)
	g.create("h-recreated", 2)
	g.next.types("chronikctl mirror resume h-recreated", 0)
	if g.missTombstone != nil {
		g.missTombstone("h-table")
		g.state("h-table", "missed-tombstones")
		<-missing
		g.state("h-unwanted", "missing")
		g.state("h-wanted", "missing")
	}

	g.state("h-recreated", "recreated")
	g.do("mirror recopy", "h-recreated", "y")
	connect(g.next.t, g.next.seeds).await("h-recreated", 0, "0=1", "1=2") // a client keeps the id of a topic
	g.do("topic delete", "h-unwanted", "y")
	g.next.check("the deleted topic", differ(g.next.describe(guideMirror).Excluded, []string{"h-unwanted"}))
	g.do("mirror failover", "h-wanted", guideMirror)
	g.next.must(g.next.write(g.next.cl, "h-wanted", 0, "here"))
	g.next.await("h-wanted", 0, "0=1", "1=here")
	g.do("--force", "h-table", "y")
	g.state("h-table", chronikapi.MirrorFollowing)
	g.do("mirror pause", "", "")
	g.state("h-table", chronikapi.MirrorPaused)
	g.do("mirror resume", "", "")
	g.state("h-table", chronikapi.MirrorFollowing)
}

// failOver gives the cluster that the applications have moved to a standby, and loses it.
func (g *guideReader) failOver() {
	g.old, g.next = g.next, startChronik(g.next.t, 1, "")
	g.do("mirror create", "", "")
	g.next.awaitFollowing(guideMirror, 5)
	g.next.eventually("the offset of billing", func() error { return differ(g.next.committed("billing", "orders", 0), 4001) })
	for _, node := range g.old.nodes {
		node.Kill()
	}
	g.do("mirror failover", "", guideMirror)
	g.next.must(g.next.write(g.next.cl, "orders", 0, "standby"))
	g.next.check("the last records", differ(g.next.read("orders", 0)[10_000:], []string{"10000=10001", "10001=standby"}))
}

// TestKafkaGuide does the same with Kafka.
func TestGuide(t *testing.T) {
	t.Parallel()
	old := startChronik(t, 1, withACLs)
	next := startChronik(t, 1, `kafka = { "group.initial.rebalance.delay.ms" = "0" }`+"\n")
	g := guideReader{old: old, next: next, lockOut: func(printed string) {
		_, line, _ := strings.Cut(printed, "Chronik:")
		old.types(line, 0)
	}}
	g.follow()
}
