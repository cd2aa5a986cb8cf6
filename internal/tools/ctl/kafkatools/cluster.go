package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

// kafkaReady is `cub kafka-ready BROKERS SECONDS` of Confluent's images.
func kafkaReady(ctx context.Context, c *call) error {
	if len(c.words) != 3 || c.words[0] != "kafka-ready" {
		return c.refuse("only kafka-ready BROKERS SECONDS -b HOST:PORT is supported")
	}
	brokers, err1 := strconv.ParseUint(c.words[1], 10, 16)
	seconds, err2 := strconv.ParseUint(c.words[2], 10, 32)
	c.require(errors.Join(err1, err2) == nil && seconds > 0, "kafka-ready takes a number of brokers and a number of seconds")
	client, err := c.connect(ctx, int(brokers), time.Duration(seconds)*time.Second)
	if err == nil {
		client.Close()
	}
	return err
}

// storage formats nothing, because a node prepares its directory when it starts.
func storage(_ context.Context, c *call) error {
	switch command := strings.Join(c.words, ""); {
	case c.has("add-scram"):
		return c.refuse("--add-scram is not supported: create the user once the node runs")
	case command == "random-uuid":
		fmt.Fprintln(c.Out, uuid.New())
	case command == "format":
		c.Hintf("nothing to format: a node prepares its data directory when it starts")
	default:
		return cli.Usagef("only random-uuid and format are supported").WithNext("%s", cli.Ctl("status"))
	}
	return nil
}

// apiVersions succeeds if any broker answers, so that a health check does not fail for another container's broker.
func apiVersions(ctx context.Context, c *call) error {
	return c.withCluster(ctx, func(ctx context.Context, client *metaclient.Client) error {
		m, err := client.BrokerMetadata(ctx)
		if err != nil {
			return metaclient.Explain("list brokers", err)
		}
		answered := false
		for _, b := range m.Brokers {
			rack := "null"
			if b.Rack != nil {
				rack = *b.Rack
			}
			fmt.Fprint(c.Out, cli.Printable(fmt.Sprintf("%s:%d (id: %d rack: %s isFenced: false) -> ", b.Host, b.Port, b.NodeID, rack)))
			within, cancel := c.WithTimeout(ctx)
			resp, err := metaclient.VersionsRequest().RequestWith(within, client.Kafka().Broker(int(b.NodeID)))
			cancel()
			if err == nil {
				err = kerr.ErrorForCode(resp.ErrorCode)
			}
			if err != nil {
				fmt.Fprintf(c.Out, "ERROR: %s\n", cli.Printable(err.Error()))
				continue
			}
			answered = true
			fmt.Fprintf(c.Out, "(\n\t%s\n)\n", strings.Join(apiLines(resp.ApiKeys), ",\n\t"))
		}
		if !answered {
			return cli.Failf("no broker answers at its advertised address")
		}
		return nil
	})
}

var javaNames = strings.NewReplacer("SASL", "Sasl", "ID", "Id", "ACL", "Acl", "SCRAM", "Scram", "PartitionAssignments", "PartitionReassignments")

func apiLines(keys []kmsg.ApiVersionsResponseApiKey) (lines []string) {
	slices.SortFunc(keys, func(a, b kmsg.ApiVersionsResponseApiKey) int { return cmp.Compare(a.ApiKey, b.ApiKey) })
	for _, k := range keys {
		versions := strconv.Itoa(int(k.MinVersion))
		if k.MaxVersion > k.MinVersion {
			versions += fmt.Sprintf(" to %d", k.MaxVersion)
		}
		if k.ApiKey < chronikapi.FirstKey {
			lines = append(lines, fmt.Sprintf("%s(%d): %s [usable: %d]", javaNames.Replace(kmsg.NameForKey(k.ApiKey)), k.ApiKey, versions, k.MaxVersion))
		}
	}
	return lines
}
