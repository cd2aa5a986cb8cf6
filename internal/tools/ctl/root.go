package ctl

import (
	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/backup"
	"github.com/chronik-io/chronik/internal/tools/ctl/cluster"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/ctl/group"
	"github.com/chronik-io/chronik/internal/tools/ctl/history"
	"github.com/chronik-io/chronik/internal/tools/ctl/manifest"
	"github.com/chronik-io/chronik/internal/tools/ctl/mirror"
	"github.com/chronik-io/chronik/internal/tools/ctl/profile"
	"github.com/chronik-io/chronik/internal/tools/ctl/records"
	"github.com/chronik-io/chronik/internal/tools/ctl/security"
	"github.com/chronik-io/chronik/internal/tools/ctl/servertool"
	"github.com/chronik-io/chronik/internal/tools/ctl/settings"
	"github.com/chronik-io/chronik/internal/tools/ctl/store"
	"github.com/chronik-io/chronik/internal/tools/ctl/topic"
	"github.com/chronik-io/chronik/internal/tools/ctl/txn"
)

// Tool is chronikctl.
var Tool = cli.Tool{
	Name:  "chronikctl",
	Short: "Operate a Chronik cluster, and read and write its records",
	Long: `chronikctl operates a Chronik cluster and reads and writes records.

It speaks Kafka's protocol, so the commands for topics, groups, settings and records work against any Kafka-compatible cluster.
The exceptions are topic restore and --trash, which need Chronik.
Exit codes: 0 ok, 1 failed, 2 usage, 3 unreachable or timed out, 4 denied, 5 some items failed, 6 declined,
10 the answer is no (unhealthy), 130 interrupted.`,
	Build: build,
}

func build(app *cli.App, root *cobra.Command) {
	_ = root.RegisterFlagCompletionFunc("profile", profile.CompleteProfiles(app)) // fails only for a flag that does not exist
	consume := records.NewConsumeCommand(app)
	_ = consume.RegisterFlagCompletionFunc("group", command.CompleteFlag(command.CompleteGroups(app)))
	root.AddCommand(cluster.NewStatusCommand(app), servertool.NewClusterCommand(app), topic.NewCommand(app), topic.NewPartitionCommand(app), group.NewCommand(app),
		txn.NewCommand(app), security.NewUserCommand(app), security.NewACLCommand(app), security.NewQuotaCommand(app), settings.NewCommand(app),
		records.NewProduceCommand(app), consume, profile.NewCommand(app), cluster.NewDoctorCommand(app), history.NewMetadataCommand(app),
		security.NewCertCommand(app), security.NewClientCommand(app), cluster.NewOperationCommand(app), history.NewRollbackCommand(app), cluster.NewUnsafeRecoverCommand(app),
		mirror.NewCommand(app), backup.NewCommand(app), store.NewCommand(app), manifest.NewExportCommand(app), manifest.NewApplyCommand(app))
}
