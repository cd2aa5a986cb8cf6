package history

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"

	"github.com/chronik-io/chronik/internal/textfile"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// plannedRollback is a plan with the request that it answers. --plan-out writes it, and --apply reads it.
type plannedRollback struct {
	Kind    string          `json:"kind"`
	Version int             `json:"version"`
	Cluster string          `json:"cluster"`
	Request rollbackRequest `json:"request"`
	Plan    *rollbackDoc    `json:"plan"`
}

type rollbackRequest struct {
	From     int64  `json:"from"`
	To       int64  `json:"to"` // -1 for everything since From
	By       string `json:"by,omitempty"`
	Only     string `json:"only,omitempty"`
	Recreate bool   `json:"recreateEmpty,omitempty"`
}

const rollbackPlanKind = "RollbackPlan"

func planAgain(file string) cli.Command {
	return cli.Ctl("cluster rollback").With("--undo", "FROM..TO").With("--plan-out", file)
}

func writePlan(file string, p *plannedRollback) error {
	b, err := json.MarshalIndent(p, "", "  ")
	if err == nil {
		err = os.WriteFile(file, append(b, '\n'), 0o600)
	}
	if err != nil {
		return &cli.Error{Code: cli.ExitFailed, What: "write the plan", Err: err}
	}
	return nil
}

func readPlan(file, cluster string) (*plannedRollback, error) {
	b, err := textfile.Read(file)
	if err != nil {
		return nil, &cli.Error{Code: cli.ExitFailed, What: "read the plan", Err: err}
	}
	var p plannedRollback
	err = json.Unmarshal(b, &p)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		file := fmt.Sprintf("%s:%d", file, 1+bytes.Count(b[:syntax.Offset], []byte("\n")))
		return nil, cli.Failf("%s does not contain a plan of this release: %v", file, err)
	}
	if err != nil || p.Kind != rollbackPlanKind || p.Version != 1 || p.Plan == nil {
		return nil, cli.Failf("%s does not contain a plan of this release", file).WithNext("%s", planAgain(file))
	}
	if p.Cluster != cluster {
		return nil, cli.Failf("the plan in %s is for cluster %s, but this one is %s", file, p.Cluster, cluster)
	}
	return &p, nil
}

// checkPlan returns an error unless the cluster would take exactly the steps in a file. The cluster compares only the digest, which an
// edit of the steps does not change.
func checkPlan(ctx context.Context, app *cli.App, c *metaclient.Client, p *plannedRollback, o *rollbackOptions) error {
	now, err := requestRollback(ctx, app, c, p, false, true)
	if err != nil {
		return err
	}
	if now.Digest != p.Plan.Digest {
		// No plan has an empty digest, so the cluster refuses this one, and says who has changed what.
		_, err := requestRollback(ctx, app, c, &plannedRollback{Request: p.Request, Plan: &rollbackDoc{At: p.Plan.At}}, false, false)
		if err == nil {
			err = cli.Failf("the plan in %s is outdated", o.apply)
		}
		return outdated(err, o)
	}
	fresh := newRollbackDoc(now)
	if len(fresh.Steps) != len(p.Plan.Steps) || len(fresh.Steps) > 0 && !reflect.DeepEqual(fresh.Steps, p.Plan.Steps) {
		return cli.Failf("the steps in %s were edited, and a plan is only applied as a whole; nothing was changed", o.apply).
			WithNext("choose the steps with --only: %s", planAgain(o.apply).With("--only", "topic/NAME"))
	}
	p.Plan = fresh
	return nil
}
