package metaclient

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// IsChronik reports whether the cluster is Chronik's, so that the tables of settings describe it. It needs no permission.
func (c *Client) IsChronik(ctx context.Context) (bool, error) {
	answer, err := c.askAny(ctx, func() kmsg.Request { return VersionsRequest() })
	if err != nil {
		return false, Explain("read the supported requests", err)
	}
	return slices.ContainsFunc(answer.(*kmsg.ApiVersionsResponse).ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == chronikapi.NodeInfo
	}), nil
}

// OwnTopicSettings returns the values that are set on the topics which this client can see, by topic, and the number of those topics whose
// settings it could not read.
func (c *Client) OwnTopicSettings(ctx context.Context) (values map[string]map[string]string, unread int, err error) {
	topics, err := c.TopicNames(ctx)
	if err != nil {
		return nil, 0, Explain("list topics", err)
	}
	topics = slices.DeleteFunc(topics, func(name string) bool { return name == MetadataTopic }) // it has no settings of its own
	values = map[string]map[string]string{}
	for chunk := range slices.Chunk(topics, configBatch) {
		answer, err := c.askAny(ctx, func() kmsg.Request { // not through kadm, which stops at the first topic that is denied
			req := kmsg.NewPtrDescribeConfigsRequest()
			for _, name := range chunk {
				req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
			}
			return req
		})
		if err != nil {
			return nil, 0, Explain("read the settings of topics", err)
		}
		for _, topic := range answer.(*kmsg.DescribeConfigsResponse).Resources {
			if topic.ErrorCode != 0 {
				continue
			}
			values[topic.ResourceName] = map[string]string{}
			for _, cfg := range topic.Configs {
				if cfg.Source == kmsg.ConfigSourceDynamicTopicConfig {
					values[topic.ResourceName][cfg.Name] = deref(cfg.Value)
				}
			}
		}
	}
	return values, len(topics) - len(values), nil
}
