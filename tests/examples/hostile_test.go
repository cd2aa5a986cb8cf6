package examples

import (
	"encoding/csv"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/shellword"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// Any client chooses its group, transactional id and client id. No output of a command lets them act on a terminal or a spreadsheet.
func TestNamesOfClientsStayText(t *testing.T) {
	const name = "=1+1\x1b[2J\u202e\nFORGED"
	node := testcluster.Start(t, testcluster.Options{Config: settings})
	run := func(args ...string) (stdout, stderr string, err error) {
		var out, errs strings.Builder
		cmd := exec.CommandContext(t.Context(), testcluster.Tool(t, "chronikctl"), append([]string{"-b", node.Kafka}, args...)...)
		cmd.Stdout, cmd.Stderr, cmd.Env = &out, &errs, []string{"HOME=" + t.TempDir()}
		err = cmd.Run()
		return out.String(), errs.String(), err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Kafka), kgo.ClientID(name), kgo.TransactionalID(name), kgo.ConsumerGroup(name),
		kgo.InstanceID("i"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	must(t, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(t.Context(), 1, 1, nil, "orders")
	must(t, err)
	_, err = admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:"+name).Groups(name).Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral))
	must(t, err)
	_, err = admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new(name)}},
		Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1 << 30}}}})
	must(t, err)
	must(t, client.BeginTransaction())
	must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	must(t, client.CommitRecords(t.Context(), client.PollFetches(t.Context()).Records()...))

	for _, line := range []string{"group list", "group describe NAME", "group seek NAME --to start --dry-run", "group delete NAME --dry-run",
		"txn list", "txn describe NAME", "txn abort NAME --dry-run", "acl list", "quota list", "metadata tail",
		"metadata tail --diff", "metadata tail --summary", "metadata dump", "metadata history topic/orders", "rollback --to-offset 3 --only acls --dry-run"} {
		args, shown := strings.Fields(line), false
		if i := slices.Index(args, "NAME"); i >= 0 {
			args[i] = name
		}
		for _, format := range []string{"table", "wide", "json", "jsonl", "yaml", "csv", "name"} {
			stdout, stderr, _ := run(append(args, "-o", format)...) // not each command has each format, and errors must be inert too
			all := stdout + stderr
			shown = shown || strings.Contains(all, "FORGED")
			if strings.Contains("\n"+all, "\nFORGED") || strings.ContainsFunc(all, func(r rune) bool { return r != '\n' && r != '\t' && shellword.Control(r) }) {
				t.Errorf("%s -o %s: %q", line, format, all)
			}
			if format == "csv" {
				rows, err := csv.NewReader(strings.NewReader(stdout)).ReadAll()
				if err != nil || slices.ContainsFunc(slices.Concat(rows...), func(cell string) bool { return strings.HasPrefix(cell, "=") }) {
					t.Errorf("%s -o csv: %v, %q", line, err, stdout)
				}
			}
		}
		if !shown {
			t.Errorf("%s shows the name in no format", line)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
