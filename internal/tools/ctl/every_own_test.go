package ctl

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

// sessions are commands that need Chronik's own requests, or the results of earlier commands. DIR stands for an empty directory.
var sessions = map[string][]string{
	"cert": {"cert create-ca --dir DIR", "cert create-node --id 1 --host h --dir DIR", "cert create-client anna --dir DIR", "cert revoke anna --dir DIR"},
	"nodes": {"cluster add-node 4 --kafka h:1 --wal h:2 --raft h:3 --dry-run", "cluster add-node 4 --kafka h:1 --wal h:2 --raft h:3 --no-rebalance",
		"cluster replace-disk 2 --dry-run", "cluster replace-disk 2 --yes", "cluster cordon 2", "cluster uncordon 2", "cluster drain 2 --yes",
		"cluster rebalance --yes", "cluster remove-node 2 --yes", "cluster upgrade --finalize --dry-run", "cluster upgrade --finalize --yes"},
	"operation": {"operation cancel 12 --dry-run", "operation watch 11"},
	"security": {"cluster security status", "cluster security add-superuser anna", "cluster security remove-superuser anna", "cluster security enable",
		"cluster security disable --dry-run", "cluster security disable --yes"},
	"restore":  {"topic restore clicks --dry-run", "topic restore clicks --yes"},
	"metadata": {"metadata dump --at 4", "metadata verify"},
	"profile":  {"profile add dev", "profile test dev"},
	"txn-idle": {"txn delete sink-* --idle 1d --dry-run", "txn delete sink-* --idle 1d --yes"},
	"txn":      {"txn describe payments-1", "txn abort payments-1 --dry-run", "txn commit payments-1 --producer PRODUCER --epoch 0 --yes"},
}

// acceptAll answers Chronik's own requests with success.
func acceptAll(req kmsg.Request) kmsg.Response {
	resp := req.ResponseKind()
	switch r := resp.(type) {
	case *chronikapi.DescribeTrashResponse:
		return ctltest.SampleTrash(testNow)
	case *chronikapi.DeleteTransactionalIDsResponse:
		r.Coordinators, r.Count, r.Examples = []int32{0}, 1200, []string{"sink-0-1", "sink-0-2"}
	case *chronikapi.RestoreTopicResponse:
		r.Name = "clicks"
	case *chronikapi.AddNodeResponse:
		r.DiskID, r.FormerDiskID, r.SoftwareVersion = uuid.UUID{1}, uuid.UUID{2}, "1.4.0"
		r.Guarded = true
	case *chronikapi.StartOperationResponse:
		r.OperationID, r.Replicas, r.Bytes, r.Leaders = 12, 6, 1<<30, 2
	case *chronikapi.DescribeOperationsResponse:
		r.NowMs = testNow.UnixMilli()
		o := chronikapi.Operation{ID: 12, Kind: "rebalance", NodeID: -1, State: "running", StartedMs: r.NowMs - 5000}
		if req.(*chronikapi.DescribeOperationsRequest).OperationID == 11 {
			o.ID, o.State, o.EndedMs = 11, "done", r.NowMs
		}
		r.Operations = append(r.Operations, o)
	}
	return resp
}

// sessionShell returns a shell for a session, and the values of its placeholders.
func sessionShell(t *testing.T, name string) (sh shell, values map[string]string) {
	t.Helper()
	var cl *kfake.Cluster
	values = map[string]string{"DIR": t.TempDir()}
	switch name {
	case "metadata":
		_, sh = newShell(t, kfake.SeedTopics(1, metaclient.MetadataTopic))
		writeAuthoredLog(t, sh.addrs)
	case "security":
		sh = newSecurityShell(t, nil)
	case "txn":
		_, sh = newShell(t, kfake.SeedTopics(1, "orders"))
		values["PRODUCER"] = fmt.Sprint(openTransaction(t, clientOf(t, sh), "payments-1").ProducerID)
	default:
		cl, sh = newChronikShell(t, acceptAll)
		cl.ControlKey(int16(kmsg.UpdateFeatures), func(req kmsg.Request) (kmsg.Response, error, bool) {
			cl.KeepControl()
			return req.ResponseKind(), nil, true
		})
	}
	sh.home = t.TempDir()
	return sh, values
}

// padding finds the spaces between columns, whose widths depend on the values of placeholders.
var padding = regexp.MustCompile(`(\S)  +`)

// measured finds times and sizes that differ between runs.
var measured = regexp.MustCompile(`("(?:ms|usedBytes|totalBytes)": |c-test +1 +)[0-9.]+[a-z]*`)

// TestOwnCommandsHaveGoldens compares the tables and JSON documents that TestEveryCommandHasGoldens leaves out.
func TestOwnCommandsHaveGoldens(t *testing.T) {
	for name, lines := range sessions {
		for _, format := range []string{"table", "json"} {
			t.Run(name+"-"+format, func(t *testing.T) {
				sh, values := sessionShell(t, name)
				text := ""
				for _, line := range lines {
					args := strings.Fields(line + " -o " + format)
					for i, arg := range args {
						if v, ok := values[arg]; ok {
							args[i] = v
						}
					}
					r := sh.run(t, args...)
					if r.code != 0 || format == "json" && !json.Valid([]byte(r.out)) {
						t.Errorf("%s: %+v", line, r)
					}
					text += fmt.Sprintf("$ chronikctl %s\n%s\n", line, r.out)
				}
				for placeholder, v := range values {
					text = strings.ReplaceAll(text, v, placeholder)
				}
				text = measured.ReplaceAllString(text, "${1}0")
				ctltest.Golden(t, "own/"+name+"-"+format, padding.ReplaceAllString(text, "$1  "))
			})
		}
	}
}
