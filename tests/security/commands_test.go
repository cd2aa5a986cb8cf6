package security

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// company is a cluster of three nodes with ACLs. The user app has all rights on names that begin with app-, ops has all rights on the cluster
// only, none has no rights, and root is a super user. Only root may see the names that begin with hr-.
type company struct {
	*testcluster.Cluster
	homes  map[string]string // by user
	values map[string]string // of placeholders in arguments
}

const companyPassword = "correct horse"

var companyUsers = []string{"none", "app", "ops", "root"}

// outcome is the result of a command.
type outcome struct {
	code     int
	out, err string
}

func (o outcome) String() string { return fmt.Sprintf("exit code %d\n%.1000s%s", o.code, o.out, o.err) }

// startCompany starts the cluster. The coordinators' topics have three partitions with the given number of replicas.
func startCompany(t *testing.T, replicas int) *company {
	c := &company{homes: map[string]string{}, values: map[string]string{}}
	c.Cluster = testcluster.StartCluster(t, 3, testcluster.Options{NodeConfig: func(int) string {
		return fmt.Sprintf(`kafka = { listeners = "SASL_PLAINTEXT://KAFKA", "authorizer.class.name" = "StandardAuthorizer", "super.users" = "User:root", `+
			`"offsets.topic.num.partitions" = "3", "offsets.topic.replication.factor" = "%d", `+
			`"transaction.state.log.num.partitions" = "3", "transaction.state.log.replication.factor" = "%[1]d" }`+"\n", replicas)
	}})
	c.homes["socket"] = t.TempDir()
	socket, err := metaclient.OpenTarget("chronikctl", metaclient.Target{Bootstrap: []string{"unix:" + c.Nodes[0].Dir + "/admin.sock"}})
	must(t, err)
	defer socket.Close()
	for _, user := range companyUsers {
		c.homes[user] = t.TempDir()
		// The fewest iterations, because logins take most of the time.
		created, err := socket.Admin().AlterUserSCRAMs(t.Context(), nil,
			[]kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: companyPassword}})
		must(t, cmp.Or(err, created.Error()))
	}
	c.must(t, "socket", "acl create app all app-* group/app-* txn/app-*")
	c.must(t, "socket", "acl create ops all cluster")
	c.settle(t)
	return c
}

// settle waits until all nodes have the newest metadata.
func (c *company) settle(t *testing.T) {
	t.Helper()
	awaitApplied(t, c.Nodes[0].Dir, c.Nodes[1].Dir, c.Nodes[2].Dir)
}

// run runs chronikctl in this process, as a user or on the admin socket of node 1. Its input is the password, which is also one record.
func (c *company) run(t *testing.T, user, line string) outcome {
	t.Helper()
	args := []string{"-b", c.Nodes[0].Kafka, "-X", "sasl.username=" + user, "-X", "sasl.mechanism=SCRAM-SHA-256"}
	if user == "socket" {
		args = []string{"-b", "unix:" + c.Nodes[0].Dir + "/admin.sock"}
	}
	for _, word := range strings.Fields(line) {
		args = append(args, cmp.Or(c.values[word], strings.NewReplacer("USER", user, "HOME", c.homes[user]).Replace(word)))
	}
	var out, errOut strings.Builder
	env := &cli.Env{In: strings.NewReader(companyPassword + "\n"), Out: &out, Err: &errOut, Now: time.Now, ConfigDir: c.homes[user],
		Getenv: func(name string) string { return map[string]string{metaclient.PasswordVariable: companyPassword}[name] }}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	code := cli.Run(ctx, env, ctl.Tool, args)
	return outcome{code, out.String(), errOut.String()}
}

func (c *company) must(t *testing.T, user, line string) string {
	t.Helper()
	o := c.run(t, user, line)
	if o.code != cli.ExitOK {
		t.Fatalf("%s as %s: %v", line, user, o)
	}
	return o.out
}

func (c *company) asRoot(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	login := kgo.SASL(scram.Auth{User: "root", Pass: companyPassword}.AsSha256Mechanism())
	return client(t, c.Addresses(), append(opts, login, kgo.MetadataMinAge(100*time.Millisecond))...)
}

// begin opens a transaction of root with one record, and returns its client and the producer id.
func (c *company) begin(t *testing.T, id, topic string) (*kgo.Client, string) {
	t.Helper()
	k := c.asRoot(t, kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(t, k.BeginTransaction())
	r, err := k.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("in " + id)}).First()
	must(t, err)
	return k, fmt.Sprint(r.ProducerID)
}

// fill creates what the rows of the table use.
func (c *company) fill(t *testing.T) {
	c.must(t, "root", "topic create app-orders app-events app-spare app-old hr-old hr-gone -p 1 -r 3")
	c.must(t, "root", "topic create hr-pay -p 1 -r 1 -c retention.ms=7777777")
	c.settle(t)
	c.must(t, "root", "partition move hr-pay --replicas 2 --yes --wait")
	for _, topic := range []string{"app-orders", "app-orders", "app-spare", "hr-pay", "hr-pay", "hr-pay"} {
		c.must(t, "root", "produce "+topic)
	}
	for _, line := range []string{"app-billing app-orders --to start", "app-done app-orders --to end", "app-spare app-orders app-spare --to start",
		"app-mixed app-orders --to end", "app-mixed hr-pay --to start", "hr-payroll hr-pay --to start"} {
		c.must(t, "root", "group seek --yes "+line)
	}
	c.must(t, "root", "topic delete app-old hr-old hr-gone --yes")
	c.must(t, "root", "quota set user/hr-bot producer_byte_rate=1MiB")
	_, c.values["APP_PRODUCER"] = c.begin(t, "app-sink", "app-events")
	_, c.values["HR_PRODUCER"] = c.begin(t, "hr-sink", "app-events")
	c.begin(t, "app-stuck", "app-events")
	c.must(t, "root", "config set hr-pay segment.bytes=8888888")
	c.values["LAST"] = regexp.MustCompile(`"offset": ?(\d+)`).FindStringSubmatch(c.must(t, "root", "metadata tail -n 1 -o jsonl"))[1]
	c.values["APP_FILE"] = c.homes["app"] + "/app.yaml"
	must(t, os.WriteFile(c.values["APP_FILE"], []byte("topics: [{name: app-orders, settings: {retention.ms: 30d}}]"), 0o600))
	c.values["OWN_KAFKA"] = c.Nodes[0].Kafka
	fourth := c.Prepare()
	c.values["NEW_KAFKA"], c.values["NEW_WAL"], c.values["NEW_RAFT"] = fourth.Kafka, fourth.WAL, fourth.Raft
	c.settle(t)
}

// marked finds the words with which commands say on standard error or in their result that it is partial.
var marked = regexp.MustCompile(`this user|the output is incomplete`)

// judge returns what is wrong with an outcome, or "".
func (r *commandRow) judge(want rune, user string, o outcome) string {
	switch {
	case user != "root" && user != "ops" && !strings.Contains(r.args, "hr-") && strings.Contains(o.out+o.err, "hr-"):
		return "shows a hidden name"
	case want == denied && o.code != cli.ExitDenied && (r.refusal == "" || o.code != cli.ExitFailed || !strings.Contains(o.err, r.refusal)):
		return "is not denied"
	case want == partial && !marked.MatchString(o.out+o.err):
		return "is not marked as partial"
	case want == partial && o.code != r.code && (r.code != cli.ExitOK || o.code != cli.ExitFailed && o.code != cli.ExitPartial):
		return "has the wrong exit code"
	case want == partial && user == "app" && !regexp.MustCompile(r.part).MatchString(o.out):
		return "lacks " + r.part
	case want == correct && (o.code != r.code || !regexp.MustCompile(r.whole).MatchString(o.out+o.err)):
		return fmt.Sprintf("is not %s with exit code %d", r.whole, r.code)
	case want == correct && marked.MatchString(o.out+o.err):
		return "is marked as partial"
	}
	return ""
}

func TestEveryCommandHasARow(t *testing.T) {
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			walk(sub)
		}
		name := strings.TrimPrefix(c.CommandPath(), "chronikctl ")
		covers := func(r commandRow) bool {
			return strings.HasPrefix(r.args+" ", name+" ") && !strings.ContainsRune(r.want[:3], notRun)
		}
		if !c.HasSubCommands() && !c.Hidden && !slices.ContainsFunc(commandRows, covers) {
			t.Errorf("no row runs %s as all users with few rights", name)
		}
	}
	walk(cli.NewRoot(&cli.App{Env: &cli.Env{}}, ctl.Tool))
}

// No command takes what a user may see for the whole cluster: each result is correct, marked as partial, or denied.
func TestEveryCommandWithFewRights(t *testing.T) {
	c := startCompany(t, 3)
	c.fill(t)
	for _, r := range commandRows {
		for i, want := range r.want {
			if want == notRun {
				continue
			}
			o := c.run(t, companyUsers[i], r.args)
			if wrong := r.judge(want, companyUsers[i], o); wrong != "" {
				t.Errorf("%s as %s %s: %v", r.args, companyUsers[i], wrong, o)
			}
		}
		c.settle(t)
	}
}
