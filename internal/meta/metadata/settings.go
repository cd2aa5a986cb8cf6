package metadata

import (
	"iter"

	"github.com/chronik-io/chronik/internal/config"
)

// Setting returns the description of a setting of the resource, or nil, and the source that a value there counts as.
func (r Resource) Setting(name string) (*config.Setting, config.ValueSource) {
	switch {
	case r.Type == ResourceTopic:
		return config.TopicSetting(name), config.SourceTopic
	case r.Type == ResourceGroup:
		return config.GroupSetting(name), config.SourceGroup
	case r.Type != ResourceBroker:
		return nil, config.SourceDefault
	case r.Name == "":
		return config.BrokerSetting(name), config.SourceBrokerDefault
	}
	return config.BrokerSetting(name), config.SourceBroker
}

// ConfiguredGroups returns the names of the groups that have settings, sorted.
func (im *Image) ConfiguredGroups() iter.Seq[string] {
	return func(yield func(string) bool) {
		im.configs.radix.Root().WalkPrefix([]byte("config/"+ResourceGroup+"/"), func(_ []byte, c any) bool { return !yield(c.(*configResource).Name) })
	}
}

// ConfiguredGroupCount returns the number of groups that have settings.
func (im *Image) ConfiguredGroupCount() int { return im.groupCount }

// countConfigs adds to the number of resources of a type that have settings, if the image keeps it.
func (im *Image) countConfigs(t ResourceType, delta int) {
	switch t {
	case ResourceQuota:
		im.quotaCount += delta
	case ResourceGroup:
		im.groupCount += delta
	}
}
