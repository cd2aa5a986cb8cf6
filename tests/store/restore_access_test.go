package store

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// Anna may do everything with the cluster and with both names, but is not a super user.
func TestOnlyASuperUserRestoresATopic(t *testing.T) {
	t.Parallel()
	login := testcluster.FreeAddress(t)
	r := start(t, setup{kafka: authorizer, nodeConfig: func(int) string { return `listeners = "PLAINTEXT://KAFKA,SASL_PLAINTEXT://` + login + "\"\n" }})
	r.create("orders", 1)
	r.create("secret", 1)
	r.put(r.client, "orders", 0, "a")
	r.setPassword("anna", "annas-password")
	acls, err := r.admin.CreateACLs(r.ctx, kadm.NewACLs().Allow("User:anna").Clusters().Topics("orders", "copy").
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll))
	r.must(err)
	for _, a := range acls {
		r.must(a.Err)
	}
	r.await(0, "backup now")
	open := func(address string, o ...kgo.Opt) *metaclient.Client {
		c, err := metaclient.OpenTarget("test", metaclient.Target{Bootstrap: []string{address}}, o...)
		r.must(err)
		t.Cleanup(c.Close)
		return c
	}
	root, anna := open(r.Addresses()[0]), open(login, kgo.SASL(scram.Auth{User: "anna", Pass: "annas-password"}.AsSha256Mechanism()))

	listed, err := anna.DescribeBackups(r.ctx, chronikapi.DescribeBackupsRequest{Number: 1, Topics: true})
	r.must(err)
	if saved := listed.Backups[0].Saved; len(saved) != 1 || saved[0].Name != "orders" || fmt.Sprint(saved[0].Partitions) != "[{0 0 1}]" {
		t.Errorf("anna sees %+v", saved)
	}

	req := chronikapi.RestoreBackupRequest{Topics: []string{"orders"}, As: "copy", Backup: 1, BackupID: listed.Backups[0].ID}
	ask := func(c *metaclient.Client, action string) (*chronikapi.RestoreBackupResponse, error) {
		req := req
		req.Action = action
		return c.RestoreBackup(r.ctx, &req)
	}
	denied := func(state string, actions ...string) (id int64) {
		for _, action := range actions {
			if resp, err := ask(anna, action); !errors.Is(err, kerr.ClusterAuthorizationFailed) || len(resp.Only) > 0 {
				t.Errorf("%s: %+v, %v", action, resp, err)
			}
		}
		resp, err := ask(root, chronikapi.RestoreDescribe)
		if r.must(err); resp.State != state {
			t.Fatalf("the restore is %s after %v, want %s", resp.State, actions, state)
		}
		return resp.RestoreID
	}
	denied(chronikapi.RestoreNone, chronikapi.RestorePlanTopics, chronikapi.RestoreStartTopics)
	r.must(os.Remove(r.chunks("orders", 0)[0])) // the restore then waits to be resumed or cancelled
	r.want(cli.ExitFailed, "backup restore --topic orders --as copy --yes", "cannot end")
	req.RestoreID = denied(chronikapi.RestoreFailed, chronikapi.RestoreDescribe)
	req.SkipMissing = true
	denied(chronikapi.RestoreFailed, chronikapi.RestoreResumeTopics, chronikapi.RestoreCancelTopics, chronikapi.RestoreResume, chronikapi.RestoreCancel)
	_, err = ask(root, chronikapi.RestoreCancelTopics)
	r.must(err)
}
