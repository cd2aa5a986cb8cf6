package metaclient

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Retention holds the limits of a topic's retention. Fields are -1 without a limit.
type Retention struct {
	Ms    int64 `json:"ms"`
	Bytes int64 `json:"bytes"` // of each partition
}

// The settings that determine the retention of a topic.
const (
	cleanupPolicy  = "cleanup.policy"
	retentionMs    = "retention.ms"
	retentionBytes = "retention.bytes"
)

var errNoSettings = errors.New("the settings of topics could not be read")

// Retentions returns the retention of topics. Topics that are only compacted keep their records.
func (c *Client) Retentions(ctx context.Context, topics []string) (map[string]Retention, error) {
	out := make(map[string]Retention, len(topics))
	compacted := map[string]bool{}
	ok := c.eachTopicSetting(ctx, topics, []string{cleanupPolicy, retentionMs, retentionBytes}, func(topic, name, value string) {
		r, known := out[topic]
		if !known {
			r = Retention{-1, -1}
		}
		n, err := strconv.ParseInt(value, 10, 64)
		switch {
		case name == cleanupPolicy:
			compacted[topic] = !strings.Contains(value, "delete")
		case err != nil || n < 0:
		case name == retentionMs:
			r.Ms = n
		case name == retentionBytes:
			r.Bytes = n
		}
		out[topic] = r
	})
	if !ok {
		return nil, errNoSettings
	}
	for topic, only := range compacted {
		if only {
			out[topic] = Retention{-1, -1}
		}
	}
	return out, nil
}

// TopicValues returns the values of a setting by topic. Those that could not be read are missing.
func (c *Client) TopicValues(ctx context.Context, topics []string, setting string) map[string]string {
	values := map[string]string{}
	c.eachTopicSetting(ctx, topics, []string{setting}, func(topic, name, value string) {
		if name == setting {
			values[topic] = value
		}
	})
	return values
}

// eachTopicSetting calls got with settings of topics. It returns false if a request failed.
func (c *Client) eachTopicSetting(ctx context.Context, topics, settings []string, got func(topic, name, value string)) bool {
	for len(topics) > 0 {
		chunk := topics[:min(len(topics), configBatch)]
		topics = topics[len(chunk):]
		cctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
		answer, err := c.askAny(cctx, func() kmsg.Request {
			req := kmsg.NewPtrDescribeConfigsRequest()
			for _, n := range chunk {
				r := kmsg.NewDescribeConfigsRequestResource()
				r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceTypeTopic, n, settings
				req.Resources = append(req.Resources, r)
			}
			return req
		})
		cancel()
		resp, ok := answer.(*kmsg.DescribeConfigsResponse)
		if err != nil || !ok {
			return false
		}
		for _, r := range resp.Resources {
			for _, cfg := range r.Configs {
				got(r.ResourceName, cfg.Name, deref(cfg.Value))
			}
		}
	}
	return true
}
