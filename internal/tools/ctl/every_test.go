package ctl

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// forms lists every command with arguments that work, and with arguments that fail. Commands that need requests of Chronik's own only have an
// error on the cluster of this test; TestOwnCommandsHaveGoldens and others have their output.
var forms = []struct{ command, works, fails string }{
	{"acl check", "anna write orders", "anna write orders*"},
	{"acl create", "anna read,describe-configs orders-* group/billing", "anna fly orders"},
	{"acl delete", "ben write --dry-run", "carl"},
	{"acl list", "", "a b"},
	{"apply", "", "-"},
	{"backup delete", "", "x"},
	{"backup keep", "", "x"},
	{"backup list", "", "x"},
	{"backup now", "", "now"},
	{"backup restore", "", "x"},
	{"backup verify", "", "x"},
	{"cert create-ca", "", "now"},
	{"cert create-client", "", "node1"},
	{"cert create-node", "", "--id 1 --host h:1"},
	{"cert revoke", "", "carl"},
	{"client list", "", ""},
	{"cluster add-node", "", "4 --kafka h --wal h:1 --raft h:2"},
	{"cluster cordon", "", "x"},
	{"cluster drain", "", "2"},
	{"cluster rebalance", "", ""},
	{"cluster remove-node", "", "3"},
	{"cluster replace-disk", "", "2 --patience 1ms"},
	{"cluster rollback", "", ""},
	{"cluster security add-superuser", "", ""},
	{"cluster security disable", "", ""},
	{"cluster security enable", "", "now"},
	{"cluster security remove-superuser", "", ""},
	{"cluster security status", "", "now"},
	{"cluster status", "", "now"},
	{"cluster uncordon", "", "2"},
	{"cluster upgrade", "", ""},
	{"completion", "", "tcsh"},
	{"config diff", "orders payments", "orders,payments payments"},
	{"config explain", "segment.bytes", "segment.byte"},
	{"config get", "orders retention.ms", "orders retention"},
	{"config set", "orders retention.ms=14d", "orders retention.ms"},
	{"config unset", "orders retention.ms", "orders retenton.ms"},
	{"consume", "orders -p 0 -o :end", "orders -o now"},
	{"doctor", "", "now"},
	{"export", "", "--only users"},
	{"group delete", "billing --dry-run", "billing"},
	{"group delete-offsets", "billing orders --dry-run", "billing log"},
	{"group describe", "billing", "biling"},
	{"group list", "", "["},
	{"group seek", "billing --to start --dry-run", "billing"},
	{"group watch", "audit --exit-when-caught-up", "biling"},
	{"help", "", "topic craete"},
	{"metadata diff", "", "x"},
	{"metadata dump", "", "--at x"},
	{"metadata history", "", ""},
	{"metadata show", "", ""},
	{"metadata tail", "-n 2", "--type Nothing"},
	{"metadata verify", "", "--dir nothing"},
	{"mirror accept", "", ""},
	{"mirror create", "", "--from kafka1:x"},
	{"mirror delete", "", "kafka1"},
	{"mirror failover", "", ""},
	{"mirror pause", "", "orders --all"},
	{"mirror promote", "", ""},
	{"mirror recopy", "", ""},
	{"mirror resume", "", ""},
	{"mirror status", "", ""},
	{"mirror verify", "", ""},
	{"operation cancel", "", "x"},
	{"operation list", "", "now"},
	{"operation show", "", "0"},
	{"operation watch", "", "x"},
	{"partition discard-damage", "", "orders:9"},
	{"partition elect", "", "orders:9"},
	{"partition list", "orders", "ordres"},
	{"partition move", "orders:0 --replicas 5 --dry-run", "orders"},
	{"partition status", "", "ordres"},
	{"partition verify", "", "ordres"},
	{"produce", "orders -p 0", "ordres"},
	{"profile add", "dev", ""},
	{"profile list", "", "now"},
	{"profile remove", "", "dev"},
	{"profile show", "", "dev"},
	{"profile test", "", "dev"},
	{"profile use", "", "dev"},
	{"quota list", "", "orders"},
	{"quota set", "user/anna client producer_byte_rate=10MiB request_percentage=50%", "user/anna produce=10MiB"},
	{"quota unset", "user/ben", "user/ben retention.ms"},
	{"rollback", "", ""},
	{"status", "", "--interval 1ms"},
	{"store claim", "", "now"},
	{"store forget", "", "now"},
	{"store status", "", ""},
	{"topic add-partitions", "orders -n 1 --dry-run", "orders"},
	{"topic alter", "orders -p 4 --dry-run", "orders -p 1"},
	{"topic create", "users -p 2", "orders"},
	{"topic delete", "orders --dry-run", "ordres"},
	{"topic describe", "orders", "ordres"},
	{"topic list", "", "["},
	{"topic offsets", "orders --at start+1", "orders:9"},
	{"topic restore", "", "orders"},
	{"topic trim", "orders --before 4 --dry-run", "orders"},
	{"txn abort", "", "payments-1"},
	{"txn commit", "", "payments-1 --producer 1"},
	{"txn delete", "", "sink-* --idle 1d"},
	{"txn describe", "", "payments-1"},
	{"txn list", "", "["},
	{"unsafe-recover", "", "now"},
	{"user create", "anna --password-file -", "anna"},
	{"user delete", "ben --dry-run", "anna"},
	{"user list", "", "now"},
	{"user passwd", "ben --password-file -", "anna"},
	{"version", "", "now"},
}

// elsewhere finds the commands whose output other tests check, or that have none.
var elsewhere = regexp.MustCompile(`^(apply|export|backup|store|cert|client|cluster [a-r]|cluster security|cluster up|cluster un|mirror|operation|rollback|completion|help|metadata [dhsv]|profile (remove|use|test)|topic restore|partition [dv]|txn [acd]|unsafe|version)`)

// TestEveryCommandHasGoldens compares the table, the JSON document and an error of every command.
func TestEveryCommandHasGoldens(t *testing.T) {
	var known []string
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			walk(sub)
		}
		if !c.HasSubCommands() && !c.Hidden {
			known = append(known, strings.TrimPrefix(c.CommandPath(), "chronikctl "))
		}
	}
	walk(cli.NewRoot(&cli.App{Env: &cli.Env{}}, Tool))
	for _, name := range known {
		if !slices.ContainsFunc(forms, func(f struct{ command, works, fails string }) bool { return f.command == name }) {
			t.Errorf("%s is not in the table of this test", name)
		}
	}
	for _, f := range forms {
		t.Run(f.command, func(t *testing.T) {
			cl, sh := newShell(t, kfake.SeedTopics(2, "orders", "payments"), kfake.SeedTopics(1, metaclient.MetadataTopic))
			if f.command == "partition move" { // to another node
				addNodes(t, cl, 5)
			}
			sh.home = t.TempDir()
			c := clientOf(t, sh)
			writeRecords(t, c, "orders", 1, 3)
			commit(t, c, "billing", "orders", 1)
			commit(t, c, "audit", "orders", 3)
			if _, err := c.Admin().AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "ben", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "x"}}); err != nil {
				t.Fatal(err)
			}
			setQuotas(t, c)
			writeLog(t, sh.addrs)
			allow(t, c, "anna", "write", "orders*")
			allow(t, c, "ben", "read,write", "payments")
			sh.in = "hello\n"
			var b strings.Builder
			show := func(args ...string) {
				r := sh.run(t, args...)
				fmt.Fprintf(&b, "$ chronikctl %s\n%s%s[exit code %d]\n\n", strings.Join(args, " "), r.out, r.err, r.code)
			}
			command := strings.Fields(f.command)
			if !elsewhere.MatchString(f.command) {
				works := append(command, strings.Fields(f.works)...)
				show(works...)
				machine := "json"
				if f.command == "group watch" {
					machine = "jsonl"
				}
				show(append(works, "--output", machine)...)
			}
			show(append(command, strings.Fields(f.fails)...)...)
			ctltest.Golden(t, "every/"+strings.ReplaceAll(f.command, " ", "-"), b.String())
		})
	}
}
