package ctl

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// Tool is chronikctl.
var Tool = cli.Tool{
	Name:  "chronikctl",
	Short: "Operate a Chronik cluster, and read and write its records",
	Long: `chronikctl operates a Chronik cluster and reads and writes records.

It speaks Kafka's protocol, so all commands for topics, groups, settings and records work against any Kafka-compatible cluster.
Exit codes: 0 ok, 1 failed, 2 usage, 3 unreachable or timed out, 4 denied, 5 some items failed, 6 declined,
10 the answer is no (unhealthy), 130 interrupted.`,
	Build: build,
}

// ServerTool contains the cluster commands as chronik-server offers them: chronik-server cluster add-node 4 ...
var ServerTool = cli.Tool{
	Name: "chronik-server", Short: "Inspect and change the cluster and its nodes",
	Build: func(app *cli.App, root *cobra.Command) { root.AddCommand(clusterCommand(app)) },
}

func build(app *cli.App, root *cobra.Command) {
	topic := &cobra.Command{Use: "topic", Aliases: []string{"topics"}, Short: "List, describe, create, change, delete and restore topics"}
	topic.AddCommand(topicListCommand(app), topicDescribeCommand(app), topicCreateCommand(app), topicAlterCommand(app), topicAddPartitionsCommand(app),
		topicOffsetsCommand(app), topicTrimCommand(app), topicDeleteCommand(app), topicRestoreCommand(app))
	partition := &cobra.Command{Use: "partition", Aliases: []string{"partitions"}, Short: "Inspect partitions, compare and move their replicas, and elect leaders"}
	partition.AddCommand(partitionListCommand(app), partitionStatusCommand(app), partitionVerifyCommand(app), partitionMoveCommand(app), partitionElectCommand(app))
	meta := &cobra.Command{Use: "metadata", Short: "Read and verify the metadata log"}
	meta.AddCommand(metadataTailCommand(app), metadataHistoryCommand(app), metadataShowCommand(app), metadataDiffCommand(app), metadataDumpCommand(app),
		metadataVerifyCommand(app))
	_ = root.RegisterFlagCompletionFunc("profile", completeProfiles(app)) // fails only for a flag that does not exist
	consume := consumeCommand(app)
	_ = consume.RegisterFlagCompletionFunc("group", completeFlag(completeGroups(app)))
	root.AddCommand(statusCommand(app), clusterCommand(app), topic, partition, groupCommand(app), txnCommand(app), userCommand(app), aclCommand(app), quotaCommand(app), configCommand(app), produceCommand(app), consume,
		profileCommand(app), doctorCommand(app), meta, certCommand(app), operationCommand(app), rollbackCommand(app), unsafeRecoverCommand(app))
}

func clusterCommand(app *cli.App) *cobra.Command {
	cluster := &cobra.Command{Use: "cluster", Short: "Inspect and change the cluster and its nodes"}
	cluster.AddCommand(statusCommand(app), addNodeCommand(app), removeNodeCommand(app), drainCommand(app), cordonCommand(app, true), cordonCommand(app, false),
		replaceDiskCommand(app), rebalanceCommand(app), upgradeCommand(app), rollbackCommand(app), securityCommand(app))
	return cluster
}

// connect opens a client. Its errors have exit codes.
func connect(ctx context.Context, app *cli.App) (*metaclient.Client, error) {
	return metaclient.Connect(ctx, app)
}
