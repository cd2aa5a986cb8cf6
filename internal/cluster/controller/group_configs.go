package controller

import (
	"unicode/utf8"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Limits of the settings of groups. As in Kafka, they can be set before a group exists, and outlast it.
const (
	maxConfiguredGroups       = 20_000
	maxConfiguredGroupIDBytes = 1024
)

// CheckGroupResource returns an error unless the cluster has settings of groups, and name is not empty.
func CheckGroupResource(im *metadata.Image, name string) error {
	if v := im.Cluster().MetadataVersion; v < metadata.ConsumerGroupVersion {
		return refuse(ErrInvalidRequest, "Settings of groups are not available at metadata.version %d."+finalizeHint, v)
	}
	if name == "" {
		return refuse(ErrInvalidRequest, "The name of the group must not be empty. The defaults of groups are settings of brokers.")
	}
	return nil
}

// checkGroupConfigs returns an error unless a group may have these settings.
func (sr *settingRules) checkGroupConfigs(im *metadata.Image, group string, values map[string]string) error {
	switch {
	case len(values) == 0:
		return nil
	case len(group) > maxConfiguredGroupIDBytes || !utf8.ValidString(group):
		return refuse(ErrInvalidRequest, "The name of a group with settings must be UTF-8 of at most %d bytes.", maxConfiguredGroupIDBytes)
	case im.Config(metadata.ResourceGroup, group) == nil && im.ConfiguredGroupCount() >= maxConfiguredGroups:
		return refuse(ErrInvalidRequest, "At most %d groups can have settings. Remove those of groups that are no longer used.", maxConfiguredGroups)
	}
	l := sr.layers(im, "")
	l.Group = values
	if err := config.CheckGroup(l); err != nil {
		return complain(err)
	}
	return nil
}

// checkGroupDefaults returns an error if an event sets a default of groups beyond its limits.
func (sr *settingRules) checkGroupDefaults(im *metadata.Image, ev *metadata.ConfigChanged) error {
	if ev.Resource != metadata.ResourceBroker {
		return nil
	}
	for name, value := range ev.Set {
		if err := config.CheckGroupDefault(name, value, sr.layers(im, "")); err != nil {
			return complain(err)
		}
	}
	return nil
}
