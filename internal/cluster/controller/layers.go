package controller

import (
	"strconv"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Layers returns the sources of a setting's value, as seen by a broker, for a topic or, if the topic is "", for the broker itself. static
// are the settings that the broker was started with.
func Layers(im *metadata.Image, static map[string]string, broker int32, topic string) config.Layers {
	l := config.Layers{
		Broker:  im.Config(metadata.ResourceBroker, strconv.Itoa(int(broker))),
		Default: im.Config(metadata.ResourceBroker, ""),
		Static:  static,
		Auto:    autoDefaults(max(im.BrokerCount(), len(im.Cluster().Founders))),
	}
	if topic != "" {
		l.Topic = im.Config(metadata.ResourceTopic, topic)
	}
	return l
}

// GroupLayers returns the sources of the settings of a group, as seen by a broker.
func GroupLayers(im *metadata.Image, static map[string]string, broker int32, group string) config.Layers {
	l := Layers(im, static, broker, "")
	l.Group = im.Config(metadata.ResourceGroup, group)
	return l
}

// GroupSettings returns the effective settings of a group on a broker. It takes a few microseconds.
func GroupSettings(im *metadata.Image, static map[string]string, broker int32, group string) config.Group {
	return config.GroupOf(GroupLayers(im, static, broker, group))
}

// autoDefaults returns the defaults that depend on the size of the cluster, including founders that have not
// registered yet: three replicas as soon as there are three brokers. min.insync.replicas is in the image; see
// RegisterBroker.
func autoDefaults(brokers int) map[string]string {
	switch {
	case brokers >= 3:
		return autoThree
	case brokers == 2:
		return autoTwo
	}
	return autoOne
}

var (
	autoOne = map[string]string{config.DefaultReplicationFactor: "1", config.OffsetsTopicReplicationFactor: "1",
		config.TransactionTopicReplication: "1", config.ShareTopicReplication: "1"}
	autoTwo = map[string]string{config.DefaultReplicationFactor: "2", config.OffsetsTopicReplicationFactor: "2",
		config.TransactionTopicReplication: "2", config.ShareTopicReplication: "2"}
	autoThree = map[string]string{config.DefaultReplicationFactor: "3", config.OffsetsTopicReplicationFactor: "3",
		config.TransactionTopicReplication: "3", config.ShareTopicReplication: "3"}
)

// settingRules decides what settings are and how they may change. Its methods read an image or add to a draft, and never wait.
type settingRules struct {
	nodeID int32
	static map[string]string // see Options.Static
}

func (sr *settingRules) layers(im *metadata.Image, topic string) config.Layers {
	return Layers(im, sr.static, sr.nodeID, topic)
}

// brokerInt returns the value of a numeric broker setting, which is never null.
func (sr *settingRules) brokerInt(im *metadata.Image, name string) int64 {
	return config.BrokerInt(name, sr.layers(im, ""))
}

// inherited returns the value of a setting for a resource that does not set it itself.
func (sr *settingRules) inherited(im *metadata.Image, r metadata.Resource, setting string) (string, bool) {
	l := sr.layers(im, "")
	var v *string
	switch r.Type {
	case metadata.ResourceTopic:
		if s := config.TopicSetting(setting); s != nil {
			v, _ = config.Topic(s, l)
			for b := range im.Brokers() { // the leader's default applies, so it is unknown if the brokers differ
				if own, _ := config.Topic(s, Layers(im, sr.static, b.ID, "")); *own != *v {
					return "", false
				}
			}
		}
	case metadata.ResourceBroker:
		l.Broker = nil
		if r.Name == "" {
			l.Default = nil
		}
		if setting == "log.retention.ms" { // it is null by default, and then the minutes or hours apply
			v, _ = config.Topic(config.TopicSetting(config.RetentionMs), l)
		} else if s := config.BrokerSetting(setting); s != nil {
			v, _ = config.Broker(s, l)
		}
	}
	if v == nil {
		return "", false
	}
	return *v, true
}
