package controller

import (
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// settingWarnings collects the places to which each warning about a setting applies. Kafka's protocol has no warnings, so the log is the only
// place in which users of its tools can find them. The tables of settings limit the number of lines, however many topics there are.
type settingWarnings map[string][]metadata.Resource

func (w settingWarnings) log(c *Controller, message string) {
	for _, text := range slices.Sorted(maps.Keys(w)) {
		c.logger.Warn(message, "setting", text, "resource", w[text][0].Key(), "resources", len(w[text]))
	}
}

// warnOfSettings logs the values that committed events have set, and that have no effect, or none yet.
func (c *Controller) warnOfSettings(events []metadata.Event) {
	finalized := c.log.Image().Cluster().MetadataVersion >= metadata.EffectiveSettingsVersion
	w := settingWarnings{}
	check := func(r metadata.Resource, values map[string]string) {
		for name, value := range values {
			if s, source := r.Setting(name); s != nil {
				if text := s.Warning(value, source, finalized); text != "" {
					w[text] = append(w[text], r)
				}
			}
		}
	}
	for _, ev := range events {
		switch ev := ev.(type) {
		case *metadata.TopicCreated:
			check(metadata.Resource{Type: metadata.ResourceTopic, Name: ev.Name}, ev.Configs)
		case *metadata.ConfigChanged:
			check(metadata.Resource{Type: ev.Resource, Name: ev.Name}, ev.Set)
		}
	}
	w.log(c, "stored a setting without effect")
}

// warnOfDeferred logs the stored values that take effect because metadata.EffectiveSettingsVersion was finalized.
func (c *Controller) warnOfDeferred() {
	w := settingWarnings{}
	for r, values := range c.log.Image().Configs() {
		for name, value := range values {
			if s, _ := r.Setting(name); s != nil && s.Waits(value) {
				text := name + ": " + s.Deferred
				w[text] = append(w[text], r)
			}
		}
	}
	w.log(c, "a stored setting takes effect now")
}
