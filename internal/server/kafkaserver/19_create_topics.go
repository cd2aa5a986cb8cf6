package kafkaserver

import (
	"cmp"
	"context"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.CreateTopics, min: 2, max: 7}, (*adminAPIs).createTopics, (*adminAPIs).createTopicsResponse)
}

// createTopics creates all topics of a request in one proposal.
func (h *adminAPIs) createTopics(ctx context.Context, req *kmsg.CreateTopicsRequest) (mutated[controller.TopicResult], error) {
	if len(req.Topics) == 0 {
		return mutated[controller.TopicResult]{}, nil
	}
	topics := make([]controller.NewTopic, len(req.Topics))
	for i := range req.Topics {
		topics[i] = newTopic(&req.Topics[i])
	}
	return quotaMutation[controller.NewTopic, controller.TopicResult]{items: topics, refusable: req.Version >= 6,
		estimate: func(t *controller.NewTopic) (any, int) {
			return t.Name, h.createdPartitions(t.Name, cmp.Or(len(t.Assignment), int(t.Partitions)))
		},
		refuse: func(t *controller.NewTopic, err error) controller.TopicResult {
			return controller.TopicResult{Name: t.Name, Err: err}
		},
		do: func(topics []controller.NewTopic) ([]controller.TopicResult, error) {
			return h.controller.CreateTopics(ctx, topics, req.ValidateOnly)
		},
		count: func(t *controller.TopicResult) int {
			if t.Err != nil || req.ValidateOnly {
				return 0
			}
			return int(t.Partitions)
		},
	}.run(ctx, h.image(), h.limiter)
}

func (h *adminAPIs) createTopicsResponse(req *kmsg.CreateTopicsRequest, created mutated[controller.TopicResult], err error) kmsg.Response {
	resp := kmsg.NewPtrCreateTopicsResponse()
	resp.ThrottleMillis = created.throttleMs
	if err != nil {
		for i := range req.Topics {
			resp.Topics = append(resp.Topics, createTopicsError(req.Topics[i].Topic, err))
		}
		return resp
	}
	im := h.image()
	layers := h.layers(im, "")
	for i := range created.results {
		resp.Topics = append(resp.Topics, createdTopic(req.Version, im, layers, &created.results[i]))
	}
	return resp
}

func newTopic(t *kmsg.CreateTopicsRequestTopic) controller.NewTopic {
	n := controller.NewTopic{Name: t.Topic, Partitions: t.NumPartitions, ReplicationFactor: int32(t.ReplicationFactor)}
	for _, a := range t.ReplicaAssignment {
		n.Assignment = append(n.Assignment, controller.Assignment{Partition: a.Partition, Replicas: a.Replicas})
	}
	for _, c := range t.Configs {
		n.Configs = append(n.Configs, controller.ConfigValue{Name: c.Name, Value: c.Value})
	}
	return n
}

func createTopicsError(name string, err error) kmsg.CreateTopicsResponseTopic {
	t := kmsg.NewCreateTopicsResponseTopic()
	t.Topic, t.ErrorCode, t.ErrorMessage = name, errorCode(err), refusalText(err)
	return t
}

// createdTopic describes a created topic. From version 5 on it includes all settings, with their defaults.
func createdTopic(version int16, im *metadata.Image, layers config.Layers, res *controller.TopicResult) kmsg.CreateTopicsResponseTopic {
	if res.Err != nil {
		return createTopicsError(res.Name, res.Err)
	}
	t := kmsg.NewCreateTopicsResponseTopic()
	t.Topic, t.TopicID = res.Name, res.ID
	t.NumPartitions, t.ReplicationFactor = res.Partitions, int16(res.ReplicationFactor)
	if res.Warning != "" { // Kafka's clients ignore a message without an error code
		t.ErrorMessage = new("warning: " + res.Warning)
	}
	if version < 5 {
		return t
	}
	layers.Topic = res.Configs
	settings := config.TopicSettings()
	t.Configs = make([]kmsg.CreateTopicsResponseTopicConfig, 0, len(settings))
	for i := range settings {
		c := kmsg.NewCreateTopicsResponseTopicConfig()
		value, source := config.Topic(&settings[i], layers)
		if !listsTopicSetting(im, &settings[i], source) {
			continue
		}
		c.Name, c.Value, c.Source = settings[i].Name, value, int8(source)
		t.Configs = append(t.Configs, c)
	}
	return t
}
