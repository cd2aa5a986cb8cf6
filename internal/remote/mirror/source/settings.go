package source

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// settingsPerRequest is the number of topics in one DescribeConfigs. The answer has about 2 KiB for each.
const settingsPerRequest = 500

// Settings are the effective settings of a topic.
type Settings struct {
	// Values has every setting with a value, whether it comes from the topic, the broker or Kafka's default.
	Values map[string]string
	// Chosen has the names of those that are set for the topic or the broker.
	Chosen map[string]bool
	Err    error
}

// Settings returns the Settings of each of the distinct topics.
func (c *Client) Settings(ctx context.Context, topics []string) ([]Settings, error) {
	all := make([]Settings, 0, len(topics))
	shared := map[string]string{} // most names and values are the same for all topics
	for some := range slices.Chunk(topics, settingsPerRequest) {
		answer, err := c.askAny(ctx, func() kmsg.Request {
			req := kmsg.NewPtrDescribeConfigsRequest()
			for _, topic := range some {
				req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic})
			}
			return req
		})
		if err != nil {
			return nil, err
		}
		found := map[string]kmsg.DescribeConfigsResponseResource{}
		for _, r := range answer.(*kmsg.DescribeConfigsResponse).Resources {
			found[r.ResourceName] = r
		}
		for _, topic := range some {
			all = append(all, settingsOf(topic, found[topic], shared))
		}
	}
	return all, nil
}

func settingsOf(topic string, r kmsg.DescribeConfigsResponseResource, shared map[string]string) Settings {
	if err := (need{"DescribeConfigs", "topic", topic}).errorFor(r.ErrorCode); err != nil {
		return Settings{Err: err}
	}
	if len(r.Configs) == 0 {
		return Settings{Err: unanswered(need{resource: "the settings of topic", name: topic})}
	}
	share := func(text string) string {
		if _, ok := shared[text]; !ok {
			shared[text] = text
		}
		return shared[text]
	}
	s := Settings{Values: make(map[string]string, len(r.Configs)), Chosen: map[string]bool{}}
	for _, e := range r.Configs {
		if e.Value == nil {
			continue
		}
		name := share(e.Name)
		if s.Values[name] = share(*e.Value); e.Source != kmsg.ConfigSourceDefaultConfig {
			s.Chosen[name] = true
		}
	}
	return s
}
