package metadata

import "github.com/chronik-io/chronik/internal/config"

// Setting returns the description of a setting of the resource, or nil, and the source that a value there counts as.
func (r Resource) Setting(name string) (*config.Setting, config.ValueSource) {
	switch {
	case r.Type == ResourceTopic:
		return config.TopicSetting(name), config.SourceTopic
	case r.Type != ResourceBroker:
		return nil, config.SourceDefault
	case r.Name == "":
		return config.BrokerSetting(name), config.SourceBrokerDefault
	}
	return config.BrokerSetting(name), config.SourceBroker
}
