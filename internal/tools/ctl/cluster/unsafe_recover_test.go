package cluster

import (
	"bytes"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/cluster/recovery"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestRecoveryMatchesGoldens(t *testing.T) {
	var p recovery.Plan
	p.Self.NodeID, p.ClusterID, p.Offset, p.Epoch = 1, "c-test", 91877, 7
	p.Barred, p.Offline = []metadata.Voter{{NodeID: 2, DiskID: uuid.UUID{2}}}, []string{"clicks-2"}
	p.Lost = p.Offline
	if plan := strings.Join(recoveryPlan(&p), "\n"); !strings.Contains(plan, "lose ALL their records: 1 (clicks-2)") {
		t.Error(plan)
	}
	for _, f := range []cli.Format{cli.Table, cli.JSON} {
		var out, errOut bytes.Buffer
		if err := ctltest.NewApp(&out, &errOut).Print(&cli.Output{Format: f}, recoveryView(&p, true)); err != nil {
			t.Fatal(err)
		}
		ctltest.Golden(t, "unsafe-recover-"+string(f), out.String())
	}
}
