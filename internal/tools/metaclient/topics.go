package metaclient

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// MetadataTopic is the name of the topic through which clients read the metadata log.
const MetadataTopic = "__chronik_metadata"

// TopicNames returns the names of all topics that this client may see, internal ones last.
func (c *Client) TopicNames(ctx context.Context) ([]string, error) {
	all, err := c.admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, err
	}
	var user, internal []string
	for _, t := range all.Sorted() {
		if t.Err != nil {
			continue // the client library returns names that were requested before, even if they do not exist
		}
		if t.IsInternal {
			internal = append(internal, t.Topic)
		} else {
			user = append(user, t.Topic)
		}
	}
	return append(user, internal...), nil
}

// RequireTopics returns the details of topics. If one does not exist, the error suggests the most similar name.
func (c *Client) RequireTopics(ctx context.Context, names ...string) (kadm.TopicDetails, error) {
	for _, n := range names {
		if n == "" {
			return nil, cli.Usagef("the topic name must not be empty")
		}
		if strings.ContainsAny(n, "*?[") {
			return nil, cli.Usagef("%s is a pattern, but this command takes the names of topics", n).WithNext("%s", cli.Ctl("topic list", n).With("-o", "csv"))
		}
	}
	var found kadm.TopicDetails
	err := Retry(ctx, func() (err error) {
		if found, err = c.admin.ListTopicsWithInternal(ctx, names...); err != nil {
			return err
		}
		for _, t := range found {
			if Temporary(t.Err) {
				return t.Err
			}
		}
		return nil
	})
	if err != nil {
		return nil, Explain("look up topics", err)
	}
	for _, n := range names {
		t, ok := found[n]
		if ok && t.Err == nil {
			continue
		}
		if ok && !errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
			return nil, Explain("look up topic "+n, t.Err)
		}
		return nil, c.UnknownTopic(ctx, n)
	}
	return found, nil
}

// UnknownTopic returns the error for a topic that does not exist, and suggests the most similar name.
func (c *Client) UnknownTopic(ctx context.Context, name string) *cli.Error {
	e := cli.Failf("topic %s does not exist", name)
	known, err := c.TopicNames(ctx)
	if err != nil || slices.Contains(known, name) {
		return e
	}
	if resp, err := c.kafka.Request(ctx, &chronikapi.DescribeTrashRequest{}); err == nil { // Kafka has no trash
		for _, t := range resp.(*chronikapi.DescribeTrashResponse).Topics {
			if t.Name == name {
				return cli.Failf("topic %s was deleted", name).WithNext("%s", cli.Ctl("topic restore", name))
			}
		}
	}
	if s := cli.Nearest(name, known); s != "" {
		return cli.Failf("topic %s does not exist (did you mean %s?)", name, s)
	}
	return e
}
