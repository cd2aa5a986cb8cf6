package history

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
)

type verifyOptions struct {
	out cli.Output
	dir string
}

func metadataVerifyCommand(app *cli.App) *cobra.Command {
	var o verifyOptions
	cmd := &cobra.Command{
		Use: "verify", Short: "Verify the metadata log on all nodes",
		Long: `Check the metadata log.

Without --dir, the command reads all entries from the cluster and applies them with the server's own code. It compares the result with the
image hashes in the log and with the hashes that each node reports. With --dir, it verifies the checksums, the hash chain and the image
files in the data directory of a stopped node, without changing it. The command fails if the node is running.
The exit code is 0 if the log is valid, 10 if it is not.`,
		Example: "  chronikctl metadata verify\n  chronikctl metadata verify --dir tests/cluster/data/node1 -o json",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return runVerify(cmd.Context(), app, o) },
	}
	o.out.Register(cmd)
	cmd.Flags().StringVar(&o.dir, "dir", "", "check this data `directory` of a stopped node instead of the cluster")
	return cmd
}

type verifyDoc struct {
	*logreader.Replay
	OK          bool          `json:"ok"`
	ImageOffset int64         `json:"imageOffset"`
	ImageHash   string        `json:"imageHash"`
	Nodes       []health.Node `json:"nodes"`
}

func runVerify(ctx context.Context, app *cli.App, o verifyOptions) error {
	d := verifyDoc{Nodes: []health.Node{}}
	var err error
	if o.dir != "" {
		d.Replay, err = readDirectory(o.dir, -1)
	} else {
		err = command.WithCluster(ctx, app, func(ctx context.Context, c *metaclient.Client) error {
			var s *health.Status
			d.Replay, s, err = logreader.Verify(ctx, c)
			if err == nil {
				d.Nodes = s.Nodes
			}
			return err
		})
	}
	if err != nil {
		return err
	}
	d.OK, d.ImageOffset, d.ImageHash = len(d.Problems) == 0, d.Image.Offset(), d.Image.Hash().String()
	v := cli.View{Kind: "MetadataVerification", Doc: d}
	v.Text = func(w io.Writer, st cli.Style) error { return writeVerification(w, st, &d) }
	if err := app.Print(&o.out, v); err != nil {
		return err
	}
	if !d.OK {
		return cli.SilentExit(cli.ExitNo)
	}
	return nil
}

func writeVerification(w io.Writer, st cli.Style, d *verifyDoc) error {
	verdict := st.Mark(cli.LevelGood, "SOUND")
	if !d.OK {
		verdict = st.Mark(cli.LevelBad, "NOT SOUND")
	}
	_, err := fmt.Fprintf(w, "%s   %s\nentries %d to %d · %d applied · image hashes compared: %d\nimage at offset %d, hash %s\n",
		st.Bold(verdict), d.Source, d.Start, d.Commit-1, d.Entries, d.Hashes, d.ImageOffset, d.ImageHash)
	for _, n := range d.Nodes {
		if err == nil && n.ImageHash != "" {
			_, err = fmt.Fprintf(w, "  node %d: image at offset %d, hash %s; entry %d has hash %s\n", n.ID, n.ImageOffset, n.ImageHash, n.HashOffset, command.OrDash(n.EntryHash))
		}
	}
	for _, p := range d.Problems {
		if err == nil {
			_, err = fmt.Fprintf(w, "  %s\n", st.Mark(cli.LevelBad, cli.Printable(p)))
		}
	}
	for _, p := range d.Notes {
		if err == nil {
			_, err = fmt.Fprintf(w, "  %s\n", st.Dim(cli.Printable(p)))
		}
	}
	return err
}

// readDirectory reads a stopped node's directory. If the node is running, the error says how to proceed.
func readDirectory(dir string, at int64) (*logreader.Replay, error) {
	return readDirectoryHistory(dir, at, nil)
}

// readDirectoryHistory is readDirectory, and calls each for the entries with the images before and after them.
func readDirectoryHistory(dir string, at int64, each func(logreader.Step)) (*logreader.Replay, error) {
	r, err := logreader.ReadDirectoryHistory(dir, at, each)
	var locked *vfs.LockedError
	if errors.As(err, &locked) {
		return nil, &cli.Error{Code: cli.ExitFailed, What: "read " + dir, Err: fmt.Errorf("its node is running as process %d", locked.PID),
			Next: "stop the node, or run the command without --dir"}
	}
	return r, command.Unreadable("the directory cannot be read", err)
}
