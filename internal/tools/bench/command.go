package bench

import (
	"context"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// Tool is chronik-bench.
var Tool = cli.Tool{
	Name:  "chronik-bench",
	Short: "Measure a Kafka-compatible cluster, and check that it kept what it acknowledged",
	Long: `chronik-bench measures a Kafka-compatible cluster, and checks that it kept what it acknowledged.

Load models: closed loop (--concurrency N: N records outstanding, the default), open loop (--rate R: latency from the
intended start), async (--async: throughput only). Every record carries its producer, sequence and CRC.
Exit codes: 0 ok, 1 failed or records damaged, 2 usage, 3 unreachable, 4 denied, 5 some records failed, 10 not recovered from a
fault, 130 interrupted.`,
	Build: build,
}

func build(app *cli.App, root *cobra.Command) {
	o := newOptions(root, formats)
	root.Use = "chronik-bench"
	root.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 && slices.Contains(modes, args[0]) {
			return cli.Usagef("%s is a mode, not a command", args[0]).WithNext("%s --mode %s", cmd.CommandPath(), args[0])
		}
		return cobra.NoArgs(cmd, args)
	}
	root.Example = `  chronik-bench --acks all --concurrency 128
  chronik-bench --bootstrap-servers 127.0.0.1:9092 --topic perf --mode produce --concurrency 128 --message-size 1024 \
    --duration 30s --acks all --partitions 3 --replication-factor 3 --create-topic
  chronik-bench --keyed --clients 128 --concurrency 128 --verify
  chronik-bench --async --duration 10s --save report.html --save run.json
  chronik-bench --mode e2e --rate 5000
  chronik-bench --mode consume
  chronik-bench --mode consume --group-protocol consumer --consumers 4
  chronik-bench --mode queue --consumers 32 --rate 5000
  chronik-bench --mode rebalance --consumers 50 --partitions 100
  chronik-bench --mode mixed --rate 5000
  chronik-bench --mode transactions --clients 64 --transaction-records 100
  chronik-bench --mode failover --fault 'kill -9 $(cat node$CHRONIK_BENCH_NODE.pid)'
  chronik-bench --mode metadata --ops create,delete --concurrency 64 --duration 10s -o json`
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		cmd.Flags().Visit(func(f *pflag.Flag) { o.given[f.Name] = true })
		return runBench(cmd.Context(), app, o)
	}
	root.AddCommand(newSweepCommand(app), newCompareCommand(app))
}

// newOptions registers the flags of a run with a command that writes these formats.
func newOptions(cmd *cobra.Command, formats []cli.Format) *Options {
	o := &Options{given: map[string]bool{}, out: cli.Output{Formats: formats}}
	o.register(cmd.Flags())
	o.out.Register(cmd)
	for flag, values := range map[string][]string{"mode": modes, "acks": {"all", "1", "0"},
		"compression": {"none", "gzip", "snappy", "lz4", "zstd"}, "payload": {payloadRandom, payloadJSON}, "ops": allOps,
		"group-protocol": metaclient.GroupTypeNames()} {
		_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
	}
	return o
}

func runBench(ctx context.Context, app *cli.App, o *Options) error {
	if err := o.complete(); err != nil {
		return err
	}
	rep, err := execute(ctx, app, o)
	if err != nil {
		return err
	}
	if err := rep.write(app.Out, o.out.Format, app.OutStyle()); err != nil {
		return err
	}
	if err := save(rep, o.Save); err != nil {
		return err
	}
	return rep.exit()
}
