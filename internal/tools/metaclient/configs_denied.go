package metaclient

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// maxDeniedNames is how many denied topics an error names.
const maxDeniedNames = 5

// deniedSettings returns the error for topics of which some have settings that this client may not
// read. It asks again, because kadm does not say which topic was denied.
func (c *Client) deniedSettings(ctx context.Context, topics []string) error {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range topics {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic,
			ResourceName: name,
		})
	}
	var denied []string
	if resp, err := req.RequestWith(ctx, c.kafka); err == nil { // otherwise the error names no topic
		for _, r := range resp.Resources {
			if r.ErrorCode == kerr.TopicAuthorizationFailed.Code {
				denied = append(denied, "topic/"+cli.Printable(r.ResourceName))
			}
		}
	}
	names := strings.Join(denied[:min(len(denied), maxDeniedNames)], ", ")
	switch {
	case len(denied) == 0:
		names = "topics"
	case len(denied) > maxDeniedNames:
		names += fmt.Sprintf(" and at least %d more", len(denied)-maxDeniedNames)
	}
	return &cli.Error{
		Code: cli.ExitDenied,
		What: "read the settings of " + names,
		Err:  KafkaError(kerr.TopicAuthorizationFailed),
		Next: "ask an administrator for describe-configs on " + names,
	}
}
