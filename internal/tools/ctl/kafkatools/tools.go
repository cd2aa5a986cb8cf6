package kafkatools

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/config/rendezvous"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/version"
)

// patience is Kafka's default.api.timeout.ms: how long a tool waits for a broker, and then for its answers.
const patience = time.Minute

// tool is one of Kafka's tools.
type tool struct {
	instead string // the command of chronikctl for the same job
	// flags are separated by spaces. "name=" takes a value, and "name=other" is another spelling of the flag "other".
	flags string
	words int // the most arguments that are not flags
	run   func(context.Context, *call) error
}

var flagSpec = regexp.MustCompile(`([^ =]+)\S*`)

const connectionFlags = "bootstrap-server= command-config= "

var tools = map[string]tool{
	"kafka-topics": {"topic", connectionFlags + "zookeeper= list create describe alter delete topic= partitions= replication-factor= config= " +
		"if-exists if-not-exists exclude-internal under-replicated-partitions unavailable-partitions", 0, topics},
	"kafka-console-producer": {"produce", connectionFlags + "broker-list=bootstrap-server producer.config=command-config topic= reader-property= " +
		"property=reader-property command-property= producer-property=command-property request-required-acks= compression-codec=", 0, produce},
	"kafka-console-consumer": {"consume", connectionFlags + "consumer.config=command-config topic= include= whitelist=include from-beginning " +
		"group= max-messages= timeout-ms= partition= offset= isolation-level= formatter-property= property=formatter-property " +
		"formatter= command-property= consumer-property=command-property", 0, consume},
	"kafka-consumer-groups":     {"group", connectionFlags + "list describe group= all-groups offsets", 0, groups},
	"kafka-broker-api-versions": {"status", connectionFlags, 0, apiVersions},
	"cub": {"status", "b=bootstrap-server bootstrap_broker_list=bootstrap-server bootstrap-broker-list=bootstrap-server c=command-config " +
		"config=command-config z=zookeeper zookeeper_connect=zookeeper", 3, kafkaReady},
	"kafka-storage": {"user create", "t= cluster-id=t c= config=c g ignore-formatted s standalone N no-initial-controllers add-scram= S=add-scram", 1, storage},
}

// refused has the command of chronikctl for each tool that has no translation.
var refused = map[string]string{"kafka-acls": "acl", "kafka-cluster": "cluster", "kafka-configs": "config", "kafka-delete-records": "topic trim",
	"kafka-dump-log": "consume", "kafka-features": "cluster upgrade", "kafka-get-offsets": "topic offsets", "kafka-leader-election": "partition elect",
	"kafka-log-dirs": "partition list", "kafka-metadata-quorum": "status", "kafka-reassign-partitions": "partition move", "kafka-transactions": "txn",
	"kafka-producer-perf-test": "produce", "kafka-consumer-perf-test": "consume"}

// Main runs the tool that program, the path of the executable, is named after. ok is false if it has another name.
func Main(env *cli.Env, program string, args []string) (code int, ok bool) {
	name := strings.TrimSuffix(filepath.Base(program), ".sh")
	t := tools[name]
	if t.instead = cmp.Or(t.instead, refused[name]); t.instead == "" {
		return 0, false
	}
	build := func(app *cli.App, root *cobra.Command) {
		root.RunE = func(cmd *cobra.Command, _ []string) error {
			return (&call{App: app, tool: t, values: map[string][]string{}}).start(cmd.Context(), args)
		}
	}
	if code = cli.Main(env, cli.Tool{Name: name, Build: build}, []string{}); code != cli.ExitOK && code != cli.ExitInterrupted {
		code = cli.ExitFailed
	}
	return code, true
}

// call is one run of a tool.
type call struct {
	*cli.App
	tool   tool
	values map[string][]string // by flag
	words  []string
	bad    error // the first invalid argument, which connect returns
}

func (c *call) start(ctx context.Context, args []string) error {
	switch {
	case c.tool.run == nil:
		return c.refuse("this tool is not supported")
	case slices.Contains(args, "--version"):
		fmt.Fprintln(c.Out, version.Version)
		return nil
	case len(args) == 0 || slices.Contains(args, "--help"):
		return c.refuse("this is chronikctl under the name of Kafka's tool, with these flags: %s", flagSpec.ReplaceAllString(c.tool.flags, "--$1"))
	}
	if err := c.parse(args); err != nil {
		return err
	}
	return c.tool.run(ctx, c)
}

func (c *call) refuse(format string, args ...any) error {
	return cli.Usagef(format, args...).WithNext("%s", cli.Ctl(c.tool.instead).With("--help"))
}

// parse takes "--flag value" and "--flag=value", also with one dash. Errors leave out values, which may be passwords.
func (c *call) parse(args []string) error {
	specs := strings.Fields(c.tool.flags)
	for i := 0; i < len(args); i++ {
		if !strings.HasPrefix(args[i], "-") {
			if c.words = append(c.words, args[i]); len(c.words) > c.tool.words {
				return c.refuse("argument %d belongs to no flag", i+1)
			}
			continue
		}
		flag, value, joined := strings.Cut(args[i], "=")
		name := strings.TrimLeft(flag, "-")
		at := slices.IndexFunc(specs, func(s string) bool { return s == name || strings.HasPrefix(s, name+"=") })
		if at < 0 {
			return c.refuse("%s is not supported", flag)
		}
		_, other, takes := strings.Cut(specs[at], "=")
		switch {
		case joined && !takes:
			return c.refuse("%s takes no value", flag)
		case takes && !joined && (i+1 == len(args) || strings.HasPrefix(args[i+1], "--")):
			return c.refuse("%s needs a value", flag)
		case takes && !joined:
			i++
			value = args[i]
		}
		if other != "" {
			name = other
		}
		c.values[name] = append(c.values[name], value)
	}
	return nil
}

// require records an error unless ok.
func (c *call) require(ok bool, format string, args ...any) {
	if !ok && c.bad == nil {
		c.bad = c.refuse(format, args...)
	}
}

func (c *call) has(flag string) bool { return len(c.values[flag]) > 0 }

// value returns the only value of a flag, or "".
func (c *call) value(flag string) string {
	if !c.has(flag) {
		return ""
	}
	c.require(len(c.values[flag]) == 1, "--%s can be given only once", flag)
	return c.values[flag][0]
}

// number returns the value of a flag as a number of so many bits, or -1 without the flag.
func (c *call) number(flag string, bits int) int64 {
	if !c.has(flag) {
		return -1
	}
	n, err := strconv.ParseInt(c.value(flag), 10, bits)
	c.require(err == nil && n >= -1, "--%s %s: not a valid number", flag, c.value(flag))
	return n
}

// action returns the one of the flags that is given.
func (c *call) action(flags ...string) string {
	given := slices.DeleteFunc(slices.Clone(flags), func(f string) bool { return !c.has(f) })
	c.require(len(given) == 1, "exactly one of --%s is required", strings.Join(flags, ", --"))
	return strings.Join(given, "")
}

// properties returns the KEY=VALUE pairs of a flag. If keys are given, others are refused.
func (c *call) properties(flag string, keys ...string) map[string]string {
	found := map[string]string{}
	for _, pair := range c.values[flag] {
		key, value, ok := strings.Cut(pair, "=")
		c.require(ok, "--%s takes KEY=VALUE", flag)
		c.require(keys == nil || slices.Contains(keys, key), "the property %s is not supported", key)
		found[key] = value
	}
	return found
}

// connect checks the arguments, and waits until a cluster answers that has at least so many brokers.
func (c *call) connect(ctx context.Context, brokers int, within time.Duration) (*metaclient.Client, error) {
	list, zooKeeper := c.value("bootstrap-server"), c.value("zookeeper")
	c.CommandConfig = c.value("command-config")
	c.require(list != "" || zooKeeper != "" || c.CommandConfig != "", "--bootstrap-server is required")
	if c.bad != nil {
		return nil, c.bad
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	for _, address := range strings.Fields(strings.ReplaceAll(list, ",", " ")) {
		c.Bootstrap = append(c.Bootstrap, address[strings.LastIndex(address, "/")+1:]) // without PLAINTEXT://
	}
	if list == "" && zooKeeper != "" {
		var err error
		if c.Bootstrap, err = rendezvous.Brokers(ctx, zooKeeper); err != nil {
			return nil, cli.Failf("%v", err).WithNext("--bootstrap-server HOST:PORT instead of --zookeeper")
		}
	}
	quiet := c.Quiet
	defer func() { c.Quiet = quiet }()
	for last := error(nil); ; c.Quiet = true { // warnings are printed once
		client, err := c.tryConnect(ctx, brokers)
		if cli.ExitCode(err) != cli.ExitUnreachable {
			return client, err
		}
		if last == nil {
			c.Hintf("waiting for up to %s: %v", cli.Age(within), err)
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if pause.For(ctx, 250*time.Millisecond) != nil {
			return nil, last
		}
	}
}

func (c *call) tryConnect(ctx context.Context, brokers int) (*metaclient.Client, error) {
	client, err := metaclient.Connect(ctx, c.App)
	if err != nil {
		return nil, err
	}
	ctx, cancel := c.WithTimeout(ctx)
	defer cancel()
	m, err := client.BrokerMetadata(ctx)
	if err == nil && len(m.Brokers) < brokers {
		err = &cli.Error{Code: cli.ExitUnreachable, What: fmt.Sprintf("expected %d brokers, but found only %d", brokers, len(m.Brokers))}
	}
	if err != nil {
		client.Close()
		return nil, metaclient.Explain("list brokers", err)
	}
	return client, nil
}

// withCluster calls fn with a connection and a context that ends after patience.
func (c *call) withCluster(ctx context.Context, fn func(context.Context, *metaclient.Client) error) error {
	client, err := c.connect(ctx, 1, patience)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return fn(ctx, client)
}
