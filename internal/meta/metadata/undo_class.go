package metadata

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
)

// Words of a selector. Other terms are patterns of keys or settings.
const (
	onlySettings  = "settings"
	onlyTopics    = "topics"
	onlyPlacement = "placement"
	onlySafe      = "safe"
	onlyACLs      = "acls"
)

// CheckUndoSelector returns an error for a term of UndoOptions.Only that can select nothing. A term is "settings", "topics" (created and
// deleted ones), "placement", "acls", "safe" (steps of this class), the name of a setting, or the key of an entity: topic/orders includes the settings of
// the topic. Keys and settings can contain wildcards.
func CheckUndoSelector(term string) error {
	if _, err := path.Match(term, ""); err != nil {
		return fmt.Errorf("%s: %w", term, err)
	}
	if strings.ContainsAny(term, "./*") || slices.Contains([]string{onlySettings, onlyTopics, onlyPlacement, onlySafe, onlyACLs}, term) {
		return nil
	}
	return fmt.Errorf("%q selects nothing: use settings, topics, placement, acls, safe, a setting such as retention.ms, or an entity such as topic/orders", term)
}

// namesACLs reports whether one of the terms explicitly selects the ACLs of a pattern. Otherwise they are not undone (B3).
func namesACLs(only []string, key string) bool {
	return slices.ContainsFunc(only, func(term string) bool {
		return term == onlyACLs || strings.HasPrefix(term, "acl/") && matches(term, key)
	})
}

// selects reports whether one of the terms selects a step. Placement must be selected explicitly, by its keyword (B5).
func selects(only []string, s *UndoStep) bool {
	if s.Kind == UndoReplicas {
		return slices.Contains(only, onlyPlacement)
	}
	if s.Kind == UndoACLs {
		return true
	}
	return len(only) == 0 || slices.ContainsFunc(only, func(term string) bool {
		switch term {
		case onlySettings:
			return s.Kind == UndoSetting
		case onlyTopics:
			return s.Kind != UndoSetting && strings.HasPrefix(s.Key, "topic/")
		case onlySafe:
			return s.Class == UndoSafe && (s.Kind != UndoSetting || s.Reason == "")
		case onlyPlacement:
			return false
		}
		return matches(term, s.Key) || matches("config/"+term, s.Key) || s.Kind == UndoSetting && matches(term, s.Field)
	})
}

func matches(pattern, s string) bool {
	ok, err := path.Match(pattern, s)
	return ok && err == nil
}

// securitySettings are the settings of the cluster that decide who needs permissions.
var securitySettings = []string{"authorizer.class.name", "authorizer.audit", "super.users"}

// classify sets the class of a step that changes a setting, and why it can lose records. A change counts as lossy if the default that would
// apply is unknown. Before LossVersion, a step that earlier releases took without consent keeps its class, and only gets the reason (F12).
func (u *undoing) classify(s *UndoStep, from, to value) {
	l, _ := config.LossOf(s.Field)
	if l.Reason == "" {
		return
	}
	for _, v := range [...]*value{&from, &to} {
		if !v.set && u.o.Default != nil {
			v.text, v.set = u.o.Default(s.Resource, s.Field)
		}
	}
	if from.set && to.set && !l.Applies(from.text, to.text) {
		return
	}
	s.Reason = l.Reason
	if l.Consent != config.ConsentAsk || u.now.cluster.MetadataVersion >= LossVersion {
		s.Class = UndoLossy
	}
}
