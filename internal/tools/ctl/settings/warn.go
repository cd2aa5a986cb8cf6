package settings

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// Warn tells the user which of the values that are about to be set have no effect, or none yet. It says nothing about the clusters of other
// products, where they may have one.
func Warn(ctx context.Context, app *cli.App, c *metaclient.Client, resources []metaclient.Resource, alter []kadm.AlterConfig) error {
	if len(warnings(resources, alter, false)) == 0 {
		return nil
	}
	if own, err := c.IsChronik(ctx); err != nil || !own {
		return err
	}
	version, err := c.FinalizedVersion(ctx)
	if err != nil {
		return err
	}
	for _, w := range warnings(resources, alter, version >= metadata.EffectiveSettingsVersion) {
		app.Hintf("warning: %s", w)
	}
	return nil
}

// warnings returns each warning once. Values that the cluster will refuse get none.
func warnings(resources []metaclient.Resource, alter []kadm.AlterConfig, finalized bool) []string {
	var all []string
	for _, r := range resources {
		stored := metadata.Resource{Type: metadata.ResourceTopic, Name: r.Topic}
		if r.Group != "" {
			stored = metadata.Resource{Type: metadata.ResourceGroup, Name: r.Group}
		} else if r.OfNodes() {
			stored = metadata.Resource{Type: metadata.ResourceBroker, Name: command.BrokerName(r)}
		}
		for _, a := range alter {
			s, source := stored.Setting(a.Name)
			if w := warning(s, a.Value, source, finalized); w != "" && !slices.Contains(all, w) {
				all = append(all, w)
			}
		}
	}
	return all
}

func warning(s *config.Setting, value *string, source config.ValueSource, finalized bool) string {
	if s == nil || s.ReadOnly || value == nil {
		return ""
	}
	v, err := s.Normalize(*value)
	if err != nil {
		return ""
	}
	return s.Warning(v, source, finalized)
}
