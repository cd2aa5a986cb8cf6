package security

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func NewClientCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var topic string
	list := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the clients of the last seconds, the busiest first", Args: cobra.NoArgs,
		Long: `List the clients of the last 5 to 10 seconds, the busiest first, to find the one that needs a quota.

A row is a user with one client ID and address, over all nodes. IN and OUT are produced and fetched records; with --topic, those of
the topic. For the order, a request counts as 1 KiB and a new connection as 8 KiB. THROTTLED is the share of the time that a quota
makes its connections wait. QUEUED is the share of the time that they wait because the client writes faster than the disks or the
followers take its records. Both add up the connections to a node, to at most 100 %.
-o wide adds new connections, the last error and the nodes.

A node keeps up to 4,096 clients with 32 topics each, and lists 100 client IDs of a user and address. It sums up the rest as (others).
The command needs describe on the cluster, and names only topics that the user may describe. If a node is missing, the exit code is 5.`,
		Example: "  chronikctl client list\n  chronikctl client list --topic orders -o wide",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if topic == "" && cmd.Flags().Changed("topic") {
				return cli.Usagef("--topic must not be empty")
			}
			return command.WithCluster(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				return listClients(ctx, app, c, &out, topic)
			})
		},
	}
	out.Register(list)
	list.Flags().StringVar(&topic, "topic", "", "only clients that produce to this `topic` or fetch records from it")
	_ = list.RegisterFlagCompletionFunc("topic", command.CompleteFlag(command.CompleteTopics(app))) // fails only for a flag that does not exist
	cmd := &cobra.Command{Use: "client", Aliases: []string{"clients"}, Short: "Find the clients that cause the load"}
	cmd.AddCommand(list)
	return cmd
}

func listClients(ctx context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, topic string) error {
	list, err := c.Clients(ctx, topic)
	if err != nil {
		return err
	}
	if err := app.Print(out, clientView(list)); err != nil {
		return err
	}
	for _, note := range list.Notes {
		app.Hintf("note: %s", note)
	}
	if topic == "" {
		command.NoteFiltered(ctx, app, c, command.Topics)
	}
	if len(list.Clients) > 0 && out.Human() {
		first := &list.Clients[0]
		if limit, ok := first.Limit(); ok && (len(first.Topics) > 0 || first.Weight > 100<<10) { // not for the tools on an idle cluster
			whom := "the first"
			if len(first.Quota) == 1 { // its client ID cannot be named
				whom = "the first, with all clients of that user or address"
			}
			app.Hintf("to limit %s: %s", whom, limit)
		}
	}
	if len(list.Missing) > 0 {
		return command.Partly(errors.New(strings.Join(list.Missing, "; ")))
	}
	return nil
}

func clientView(list *metaclient.ClientList) cli.View {
	g := &cli.Grid{Empty: "no clients", Columns: []cli.Column{{Title: "USER"}, {Title: "CLIENT ID"}, {Title: "ADDRESS"},
		{Title: "IN/S", Plain: "in_bytes_per_second", Right: true}, {Title: "OUT/S", Plain: "out_bytes_per_second", Right: true},
		{Title: "REQUESTS/S", Plain: "requests_per_second", Right: true}, {Title: "ERRORS/S", Plain: "errors_per_second", Right: true},
		{Title: "THROTTLED", Plain: "throttled_share", Right: true}, {Title: "TOPICS"}, {Title: "SOFTWARE"},
		{Title: "CONNECTS/S", Plain: "connections_per_second", Right: true, Wide: true}, {Title: "LAST ERROR", Wide: true}, {Title: "NODES", Wide: true},
		{Title: "QUEUED", Plain: "queued_share", Right: true}}}
	v := cli.View{Kind: "ClientList", Doc: list, Items: list.Clients, Table: g}
	rate := func(n float64) cli.Cell { return cli.Amount(cli.Rate(n), n) }
	for i := range list.Clients {
		r := &list.Clients[i]
		user, id, address, topics, throttled := r.Texts()
		g.Add(user, id, address, cli.BytesCell(int64(r.In)), cli.BytesCell(int64(r.Out)), rate(r.Requests), rate(r.Errors), cli.Amount(throttled, r.Throttled),
			topics, command.OrDash(r.Software), rate(r.Connections), command.OrDash(r.LastError), health.IDs(r.Nodes),
			cli.Amount(r.QueuedText(), r.Queued))
		if len(r.Quota) > 0 {
			v.Names = append(v.Names, strings.Join(r.Quota, " "))
		}
	}
	return v
}
