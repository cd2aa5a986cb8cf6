package backup

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// jobPause is the pause between two requests. The controller holds each for a moment too.
	jobPause = 100 * time.Millisecond
	// jobReportInterval is the least time between two lines of progress where there is no terminal.
	jobReportInterval = 5 * time.Second
)

// job is work of the controller that a command waits for.
type job struct {
	app    *cli.App
	out    cli.Output
	reason string
	req    chronikapi.ManageBackupRequest
}

func (j *job) registerReason(cmd *cobra.Command) {
	cmd.Flags().StringVar(&j.reason, "reason", "", "reason to record in the metadata history")
}

// run asks until the job is done, and shows what describe returns meanwhile. It outlasts a change of the controller.
func (j *job) run(ctx context.Context, describe func(*chronikapi.ManageBackupResponse) string) (*chronikapi.ManageBackupResponse, error) {
	c, err := command.Connect(ctx, j.app)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	c.SetReason(j.reason)
	j.req.Job = uuid.New()
	progress := j.app.NewProgress()
	defer progress.Clear()
	for answered, shown := time.Now(), time.Now(); ; {
		once, cancel := j.app.WithTimeout(ctx)
		r, err := c.ManageBackup(once, j.req)
		cancel()
		switch {
		case err == nil && r.Done:
			if progress.Clear(); r.Warning != "" {
				j.app.Hintf("▲ %s", r.Warning)
			}
			return r, nil
		case err == nil:
			line := cli.Printable(describe(r))
			if answered = time.Now(); j.app.ErrTTY {
				progress.Set("%s", line)
			} else if answered.Sub(shown) >= jobReportInterval {
				j.app.Hintf("%s", line)
				shown = answered
			}
		case ctx.Err() == nil && (cli.ExitCode(err) != cli.ExitUnreachable || time.Since(answered) > 3*j.app.Timeout):
			return nil, err
		}
		if err := pause.For(ctx, jobPause); err != nil {
			return nil, err
		}
	}
}

// idPattern matches the id of a backup, which begins with its number in the store.
var idPattern = regexp.MustCompile(`^([0-9]{10})-[0-9a-f]{16}$`)

// parseBackup returns the number in the optional argument, and the argument itself if it is an id. next is the command that shows the choices.
func parseBackup(args []string, next string) (number int64, id string, err error) {
	if len(args) == 0 {
		return 0, "", nil
	}
	digits := args[0]
	if m := idPattern.FindStringSubmatch(digits); m != nil {
		id, digits = m[0], m[1]
	}
	if number, err = strconv.ParseInt(digits, 10, 64); err != nil || number < 1 {
		return 0, "", cli.Usagef("%q is not the number of a backup, or its id", args[0]).WithNext("%s", next)
	}
	return number, id, nil
}

// registerSource adds the flags that select the backups below a URL.
func registerSource(cmd *cobra.Command, from, cluster *string) {
	cmd.Flags().StringVar(from, "from", "", "use the backups in the store at this `URL`, as a restore sees them; needs a super user")
	cmd.Flags().StringVar(cluster, "cluster", "", "with --from: `ID` of the cluster that took the backups")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if *from == "" && (*cluster != "" || cmd.Flags().Changed("from")) {
			return cli.Usagef("--from needs a URL, and --cluster needs --from")
		}
		return nil
	}
}

// sentences returns the text of a view. A line stays one line, whatever the store has put into it.
func sentences(all []string) func(io.Writer, cli.Style) error {
	return func(w io.Writer, _ cli.Style) error {
		for _, line := range all {
			if _, err := fmt.Fprintln(w, cli.Printable(line)); err != nil {
				return err
			}
		}
		return nil
	}
}
