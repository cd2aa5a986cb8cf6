package cluster

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
)

func cordonCommand(app *cli.App, cordoned bool) *cobra.Command {
	use, short, done := "cordon", "Stop placing new replicas on a node", "node %d gets no new replicas. To undo: chronikctl cluster uncordon %d"
	if !cordoned {
		use, short, done = "uncordon", "Allow new replicas on a node again", "node %d gets new replicas again. To use it now: chronikctl cluster rebalance"
	}
	var out cli.Output
	cmd := &cobra.Command{
		Use: use + " ID", Short: short, Example: "  chronikctl cluster " + use + " 3",
		Args: cobra.ExactArgs(1), ValidArgsFunction: command.CompleteNodes(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := command.NodeID(args[0])
			if err != nil {
				return err
			}
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			ctx, cancel := app.WithTimeout(cmd.Context())
			defer cancel()
			if err := c.CordonNode(ctx, id, cordoned); err != nil {
				return refusedChange(err, id)
			}
			type doc struct {
				Node     int32 `json:"node"`
				Cordoned bool  `json:"cordoned"`
			}
			return app.Print(&out, cli.View{Kind: "NodeCordon", Doc: doc{id, cordoned}, Names: []string{fmt.Sprintf("node/%d", id)},
				Text: func(w io.Writer, _ cli.Style) error {
					args := []any{id, id}
					if !cordoned {
						args = args[:1]
					}
					_, err := fmt.Fprintf(w, "● "+done+"\n", args...)
					return err
				}})
		},
	}
	out.Register(cmd)
	return cmd
}
