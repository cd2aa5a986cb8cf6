package security

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const quotaHelp = `WHO is a user (user/anna), a client ID (client/web), a client ID of a user (user/anna client/web) or an address (ip/10.0.0.1). Without a name,
user, client and ip stand for all that have no quota of their own; each of them gets the whole quota. For a client, the most specific
quota applies.`

// quotaParts are the parts of an entity as arguments, with Kafka's names for them.
var quotaParts = [...]struct {
	arg, kafka string
	part       func(*metadata.QuotaEntity) *string
}{
	{"user", "user", func(e *metadata.QuotaEntity) *string { return &e.User }},
	{"client", "client-id", func(e *metadata.QuotaEntity) *string { return &e.ClientID }},
	{"ip", "ip", func(e *metadata.QuotaEntity) *string { return &e.Address }},
}

func NewQuotaCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "quota", Aliases: []string{"quotas"}, Short: "List, set and remove client quotas"}
	cmd.AddCommand(quotaListCommand(app), quotaSetCommand(app), quotaUnsetCommand(app))
	return cmd
}

// quotaDoc holds the quotas of an entity in documents. A part is <default> for the default entity.
type quotaDoc struct {
	User     string             `json:"user,omitempty"`
	ClientID string             `json:"clientId,omitempty"`
	Address  string             `json:"address,omitempty"`
	Quotas   map[string]float64 `json:"quotas"`
}

// takeEntity returns the entity at the start of the arguments, and the arguments after it.
func takeEntity(args []string) (metadata.QuotaEntity, []string, error) {
	var e metadata.QuotaEntity
	for len(args) > 0 {
		kind, name, named := strings.Cut(args[0], "/")
		var part *string
		for _, p := range quotaParts {
			if p.arg == kind {
				part = p.part(&e)
			}
		}
		switch {
		case part == nil && e == metadata.QuotaEntity{}:
			return e, nil, cli.Usagef("%q: must be user/NAME, client/ID or ip/ADDRESS, or user, client or ip for all others", args[0])
		case part == nil:
			return e, args, nil
		case *part != "":
			return e, nil, cli.Usagef("more than one %s", kind)
		case named && name == "":
			return e, nil, cli.Usagef("%q: the name is empty; %s stands for all others", args[0], kind)
		case named:
			*part = name
		default:
			*part = metadata.QuotaDefault
		}
		if err := e.Check(); err != nil {
			return e, nil, cli.Usagef("%s: %v", args[0], err)
		}
		args = args[1:]
	}
	return e, nil, nil
}

// entityText returns the entity as arguments.
func entityText(e metadata.QuotaEntity) string {
	var text []string
	for _, p := range quotaParts {
		switch v := *p.part(&e); v {
		case "":
		case metadata.QuotaDefault:
			text = append(text, p.arg)
		default:
			text = append(text, p.arg+"/"+v)
		}
	}
	return strings.Join(text, " ")
}

// ParseQuota returns the value of a quota that the entity can have.
func ParseQuota(e metadata.QuotaEntity, quota, text string) (float64, error) {
	if err := e.CheckQuota(quota, 1); err != nil { // an unknown quota has no unit
		return 0, err
	}
	v, err := parseQuota(quota, text)
	return v, cmp.Or(err, e.CheckQuota(quota, v))
}

// parseQuota parses the value of a quota, which may have a unit: 10MiB, 5MB/s, 50%.
func parseQuota(quota, text string) (float64, error) {
	switch quota {
	case metadata.QuotaProduce, metadata.QuotaFetch:
		n, err := config.ParseBytes(strings.TrimSuffix(text, "/s"))
		return float64(n), err
	}
	v, err := strconv.ParseFloat(strings.TrimSuffix(strings.TrimSuffix(text, "%"), "/s"), 64)
	if err != nil {
		return 0, cli.Usagef("%q is not a number", text)
	}
	return v, nil
}

func quotaText(quota string, v float64) string {
	n := strconv.FormatFloat(v, 'f', -1, 64)
	switch quota {
	case metadata.QuotaProduce, metadata.QuotaFetch:
		return cli.Bytes(int64(v)) + "/s"
	case metadata.QuotaRequests:
		return n + " % of a CPU"
	case metadata.QuotaMutations:
		return n + " partitions/s"
	case metadata.QuotaConnections:
		return n + " connections/s"
	}
	return n
}

func quotaListCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "list [WHO]", Aliases: []string{"ls", "get"}, Short: "List quotas", Args: cobra.MaximumNArgs(2),
		Long:    "List all quotas, or those of a user, a client ID or an address. Each node applies them separately.\n\n" + quotaHelp,
		Example: "  chronikctl quota list\n  chronikctl quota list user/anna -o json", ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			var of []kadm.DescribeClientQuotaComponent
			if len(args) > 0 {
				e, rest, err := takeEntity(args)
				if err != nil {
					return err
				}
				if len(rest) > 0 {
					return cli.Usagef("%q: must be user/NAME, client/ID or ip/ADDRESS", rest[0])
				}
				for _, p := range kafkaEntity(e) {
					c := kadm.DescribeClientQuotaComponent{Type: p.Type, MatchName: p.Name}
					if p.Name == nil {
						c.MatchType = 1 // the default
					}
					of = append(of, c)
				}
			}
			return command.WithCluster(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				all, err := c.Admin().DescribeClientQuotas(ctx, false, of)
				if err != nil {
					return metaclient.Explain("read the quotas", err)
				}
				return app.Print(&out, quotaView(all))
			})
		},
	}
	out.Register(cmd)
	return cmd
}

func quotaView(all kadm.DescribedClientQuotas) cli.View {
	docs := []quotaDoc{}
	g := &cli.Grid{Empty: "no quotas", Columns: []cli.Column{{Title: "WHO"}, {Title: "QUOTA"}, {Title: "LIMIT", Right: true}}}
	v := cli.View{Kind: "QuotaList", Table: g}
	slices.SortFunc(all, func(a, b kadm.DescribedClientQuota) int { // clusters return them in any order
		return strings.Compare(entityText(DescribedEntity(a.Entity)), entityText(DescribedEntity(b.Entity)))
	})
	for _, q := range all {
		e := DescribedEntity(q.Entity)
		d := quotaDoc{User: e.User, ClientID: e.ClientID, Address: e.Address, Quotas: map[string]float64{}}
		for _, value := range q.Values {
			d.Quotas[value.Key] = value.Value
			g.Add(entityText(e), value.Key, cli.Amount(quotaText(value.Key, value.Value), value.Value))
		}
		docs = append(docs, d)
		v.Names = append(v.Names, entityText(e))
	}
	v.Doc = docs
	return v
}

// DescribedEntity returns the entity of a response.
func DescribedEntity(described kadm.ClientQuotaEntity) metadata.QuotaEntity {
	var e metadata.QuotaEntity
	for _, c := range described {
		for _, p := range quotaParts {
			if p.kafka != c.Type {
				continue
			}
			*p.part(&e) = metadata.QuotaDefault
			if c.Name != nil {
				*p.part(&e) = *c.Name
			}
		}
	}
	return e
}

// kafkaEntity returns the entity for Kafka's protocol.
func kafkaEntity(e metadata.QuotaEntity) kadm.ClientQuotaEntity {
	var all kadm.ClientQuotaEntity
	for _, p := range quotaParts {
		switch part := p.part(&e); *part {
		case "":
		case metadata.QuotaDefault:
			all = append(all, kadm.ClientQuotaEntityComponent{Type: p.kafka})
		default:
			all = append(all, kadm.ClientQuotaEntityComponent{Type: p.kafka, Name: part})
		}
	}
	return all
}

func quotaSetCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "set WHO QUOTA=VALUE...", Short: "Set quotas", Args: cobra.MinimumNArgs(2), ValidArgsFunction: completeQuotas("="),
		Long: `Set quotas. They apply within a second, on each node separately.

` + quotaHelp + `

  producer_byte_rate        what producers send: 10MiB for 10 MiB per second
  consumer_byte_rate        what consumers receive
  request_percentage        the time that requests take: 50% for half of a CPU
  controller_mutation_rate  created and deleted partitions per second
  connection_creation_rate  new connections per second, of an address

A client may use ten seconds' worth of its quota in one burst. Then it has to wait. chronikctl client list shows who causes the load.`,
		Example: "  chronikctl quota set user/anna producer_byte_rate=10MiB consumer_byte_rate=20MiB\n  chronikctl quota set client request_percentage=50%\n" +
			"  chronikctl quota set ip connection_creation_rate=10",
		RunE: func(cmd *cobra.Command, args []string) error {
			e, rest, err := takeEntity(args)
			if err != nil {
				return err
			}
			if len(rest) == 0 {
				return cli.Usagef("no QUOTA=VALUE for %s", entityText(e))
			}
			var ops []kadm.AlterClientQuotaOp
			for _, kv := range rest {
				k, text, ok := strings.Cut(kv, "=")
				if !ok {
					return cli.Usagef("%q: must be QUOTA=VALUE", kv)
				}
				v, err := ParseQuota(e, k, text)
				if err != nil {
					return cli.Usagef("%s: %v", kv, err)
				}
				ops = append(ops, kadm.AlterClientQuotaOp{Key: k, Value: v})
			}
			return alterQuotas(cmd.Context(), app, &out, e, ops, "set")
		},
	}
	out.Register(cmd)
	return cmd
}

func quotaUnsetCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "unset WHO [QUOTA...]", Short: "Remove some or all quotas", Args: cobra.MinimumNArgs(1), ValidArgsFunction: completeQuotas(""),
		Long:    "Remove some or all quotas. The next most specific quota then applies, if there is one.\n\n" + quotaHelp,
		Example: "  chronikctl quota unset user/anna\n  chronikctl quota unset user/anna client/web producer_byte_rate",
		RunE: func(cmd *cobra.Command, args []string) error {
			e, rest, err := takeEntity(args)
			if err != nil {
				return err
			}
			if len(rest) == 0 {
				rest = quotasOf(e)
			}
			var ops []kadm.AlterClientQuotaOp
			for _, k := range rest {
				if err := e.CheckQuota(k, 1); err != nil {
					return cli.Usagef("%s: %v", k, err)
				}
				ops = append(ops, kadm.AlterClientQuotaOp{Key: k, Remove: true})
			}
			return alterQuotas(cmd.Context(), app, &out, e, ops, "removed")
		},
	}
	out.Register(cmd)
	return cmd
}

// quotasOf returns the names of the quotas that an entity can have.
func quotasOf(e metadata.QuotaEntity) []string {
	if e.Address != "" {
		return metadata.AddressQuotas
	}
	return metadata.ClientQuotas
}

func alterQuotas(parent context.Context, app *cli.App, out *cli.Output, e metadata.QuotaEntity, ops []kadm.AlterClientQuotaOp, done string) error {
	return command.WithCluster(parent, app, func(ctx context.Context, c *metaclient.Client) error {
		altered, err := c.Admin().AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{Entity: kafkaEntity(e), Ops: ops}})
		if err != nil {
			return metaclient.Explain("change the quotas", err)
		}
		var results []command.ItemResult
		for _, a := range altered {
			r := command.ItemResult{Name: entityText(e), Result: done}
			if a.Err != nil {
				r = command.FailedItem(r.Name, a.Err, a.ErrMessage)
			}
			results = append(results, r)
		}
		return command.FinishNamed(app, out, "QuotaChangeResult", "quota", results)
	})
}

// completeQuotas completes entities and the names of quotas, which end with suffix.
func completeQuotas(suffix string) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		const directive = cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
		if len(args) == 0 {
			return []string{"user/", "client/", "ip/"}, directive
		}
		e, _, err := takeEntity(args)
		if err != nil {
			return nil, directive
		}
		var names []string
		for _, k := range quotasOf(e) {
			names = append(names, k+suffix)
		}
		return names, directive
	}
}
