package cluster

import (
	"context"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// The results of a check.
const (
	checkOK      = "ok"
	checkNote    = "note"    // worth knowing; nothing is wrong
	checkProblem = "problem" // should be fixed
	checkSkipped = "skipped" // the cluster does not report what the check needs
	checkOmitted = ""        // it does not apply to this cluster, and is not listed
)

// diagnosis is the result of one check. Check is a stable code.
type diagnosis struct {
	Check    string   `json:"check"`
	Result   string   `json:"result"`
	Evidence []string `json:"evidence"`
	Next     string   `json:"next,omitempty"`

	unread bool // a read that the check needs has failed
}

// doctorDoc is the result of all checks.
type doctorDoc struct {
	ClusterID string      `json:"clusterId"`
	Problems  int         `json:"problems"`
	Notes     int         `json:"notes"`
	Checks    []diagnosis `json:"checks"`
	// NotChecked counts the checks for which a read has failed, and the skipped items of the production checklist.
	NotChecked int `json:"notChecked,omitempty"`
}

func NewDoctorCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var bundle string
	var production bool
	cmd := &cobra.Command{
		Use: "doctor", Short: "Look for problems with the cluster, its groups and this client",
		Long: `Look for problems with the cluster, its groups and this client. Each result has a stable code, evidence, and the command that helps.
docs/reference/findings.md lists the codes.

--production also checks the list in docs/production.md: voters, replicas, min.insync.replicas, unclean elections, TLS, ACLs, backups and the trash.
It needs describe and describe-configs on the cluster and the topics.

--bundle also writes a file for a bug report: the results, the state of nodes, topics, groups and settings, and the types of the latest
metadata changes. It has names and addresses, but no records, passwords or other secrets.
The exit code is 0 if there is no problem, 10 if there is one, and 3 if no node could be reached. Without a problem, it is 5
if a check lacks facts because a read ran out of time or was refused, or if an item of --production could not be checked.`,
		Example: "  chronikctl doctor\n  chronikctl doctor -o json\n  chronikctl doctor --bundle report.tar.gz",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			x := examine(cmd.Context(), app)
			if err := cmd.Context().Err(); err != nil {
				return err
			}
			if x.cluster != nil {
				defer x.cluster.Close()
			}
			if production {
				x.readProduction(cmd.Context())
			}
			doc := x.diagnose()
			for i := range doc.Checks {
				doc.Checks[i].Next = app.Connection().Add(doc.Checks[i].Next)
			}
			if bundle != "" {
				if err := writeBundle(cmd.Context(), app, x, doc, bundle); err != nil {
					return err
				}
				app.Hintf("wrote %s", bundle)
			}
			if err := app.Print(&out, doctorView(doc)); err != nil {
				return err
			}
			switch {
			case x.err != nil:
				return cli.SilentExit(cli.ExitCode(x.err))
			case doc.Problems > 0:
				return cli.SilentExit(cli.ExitNo)
			case doc.NotChecked > 0:
				return cli.SilentExit(cli.ExitPartial)
			}
			return nil
		},
	}
	out.Register(cmd)
	cmd.Flags().StringVar(&bundle, "bundle", "", "also write a `file` (.tar.gz) for a bug report")
	cmd.Flags().BoolVar(&production, "production", false, "also check whether the cluster is ready for production")
	return cmd
}

// examination is the input of the checks. Fields that could not be read are nil.
type examination struct {
	app     *cli.App
	cluster *metaclient.Client
	err     error // why the cluster cannot be examined
	status  *health.Status
	groups  []metaclient.Group
	image   *metadata.Image

	retentions  map[string]metaclient.Retention // of the topics in which groups lag
	ineffective *command.StoredSettings
	// These say why image or ineffective are nil, and why groups or their offsets are incomplete.
	imageErr, ineffectiveErr, groupsErr error

	production *productionFacts // nil without --production
}

func examine(parent context.Context, app *cli.App) *examination {
	x := &examination{app: app}
	if x.cluster, x.err = command.Connect(parent, app); x.err != nil {
		return x
	}
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	if x.status, x.err = x.cluster.Status(ctx); x.err != nil {
		return x
	}
	if base, err := x.cluster.GetImage(ctx, math.MaxInt64); err == nil {
		x.image = base.Image
	} else {
		x.imageErr = err
	}
	x.ineffective, x.ineffectiveErr = x.readIneffective(ctx)
	x.readGroups(parent)
	return x
}

// diagnose runs all checks. Problems come first, then notes.
func (x *examination) diagnose() doctorDoc {
	doc := doctorDoc{Checks: []diagnosis{}}
	if x.status != nil {
		doc.ClusterID = x.status.ClusterID
	}
	found := x.findings()
	for _, c := range doctorChecks {
		d := diagnosis{Check: c.code, Result: checkSkipped, Evidence: []string{}}
		if !c.cluster || x.status != nil {
			d = c.run(x)
			d.Check = c.code
		}
		if d.Evidence == nil {
			d.Evidence = []string{}
		}
		found = append(found, d)
	}
	for _, d := range x.checkProduction() {
		if found = append(found, d); d.Result == checkSkipped {
			doc.NotChecked++
		}
	}
	for _, result := range []string{checkProblem, checkNote, checkOK, checkSkipped} {
		for _, d := range found {
			if d.Result == result {
				doc.Checks = append(doc.Checks, d)
			}
		}
	}
	for _, d := range found {
		if d.unread {
			doc.NotChecked++
		}
		switch d.Result {
		case checkProblem:
			doc.Problems++
		case checkNote:
			doc.Notes++
		}
	}
	return doc
}

// findings returns the findings of cluster status, under their own codes.
func (x *examination) findings() []diagnosis {
	if x.status == nil {
		d := diagnosis{Check: string(health.ClusterUnreachable), Result: checkProblem, Evidence: []string{x.err.Error()}, Next: "chronikctl profile show   (says which address is used, and why)"}
		if cli.ExitCode(x.err) == cli.ExitDenied {
			d.Next = "check the login, or ask an administrator for describe on the cluster"
		}
		return []diagnosis{d}
	}
	var all []diagnosis
	for _, f := range x.status.Findings {
		d := diagnosis{Check: string(f.Code), Result: checkProblem, Evidence: []string{f.Text}, Next: f.Next, unread: f.Unread}
		if f.Unread {
			d.Result = checkSkipped
		} else if !f.NeedsAction() {
			d.Result = checkNote
		}
		all = append(all, d)
	}
	return all
}

func doctorView(doc doctorDoc) cli.View {
	g := &cli.Grid{Columns: []cli.Column{{Title: "CHECK"}, {Title: "RESULT"}, {Title: "EVIDENCE"}, {Title: "NEXT"}}}
	v := cli.View{Kind: "Diagnosis", Doc: doc, Table: g}
	for _, d := range doc.Checks {
		g.Add(d.Check, d.Result, strings.Join(d.Evidence, "; "), d.Next)
		v.Names = append(v.Names, d.Check)
	}
	v.Text = func(w io.Writer, st cli.Style) error {
		var b strings.Builder
		head := st.Mark(cli.LevelGood, "no problems")
		if doc.Problems > 0 {
			head = st.Mark(cli.LevelBad, cli.Plural(doc.Problems, "problem"))
		} else if doc.NotChecked > 0 {
			head = st.Mark(cli.LevelWarn, cli.Plural(doc.NotChecked, "item")+" not checked")
		}
		fmt.Fprintf(&b, "%s   %s\n", head, st.Dim(cli.Plural(doc.Notes, "note")))
		passed, skipped := []string{}, []string{}
		for _, d := range doc.Checks {
			switch d.Result {
			case checkOK:
				passed = append(passed, d.Check)
			case checkSkipped:
				skipped = append(skipped, d.Check)
				if d.unread || (strings.HasPrefix(d.Check, productionPrefix) && len(d.Evidence) > 0) {
					writeDiagnosis(&b, st, &d)
				}
			default:
				writeDiagnosis(&b, st, &d)
			}
		}
		if len(passed) > 0 {
			fmt.Fprintf(&b, "\n%s\n", st.Dim("passed: "+strings.Join(passed, ", ")))
		}
		if len(skipped) > 0 {
			fmt.Fprintf(&b, "%s\n", st.Dim("not checked: "+strings.Join(skipped, ", ")))
		}
		_, err := io.WriteString(w, b.String())
		return err
	}
	return v
}

// shownEvidence is how many lines of evidence the text has for a check.
const shownEvidence = 5

func writeDiagnosis(b *strings.Builder, st cli.Style, d *diagnosis) {
	level := cli.LevelWarn
	if d.Result == checkProblem {
		level = cli.LevelBad
	}
	fmt.Fprintf(b, "\n%s\n", st.Mark(level, d.Check))
	for i, e := range d.Evidence {
		if i == shownEvidence {
			fmt.Fprintf(b, "    and %d more: -o json lists them\n", len(d.Evidence)-shownEvidence)
			break
		}
		fmt.Fprintf(b, "    %s\n", cli.Printable(e))
	}
	for i, line := range strings.Split(d.Next, "\n") {
		if lead := "next: "; line != "" {
			if i > 0 {
				lead = "      "
			}
			fmt.Fprintf(b, "    %s%s\n", st.Dim(lead), line)
		}
	}
}
