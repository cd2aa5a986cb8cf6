package metadata

import (
	"fmt"
	"path"
	"slices"
	"strconv"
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
			return s.Class == UndoSafe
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

// lossySetting is a setting whose change can lose records. loses compares two values, which are normalized.
type lossySetting struct {
	loses  func(from, to string) bool
	reason string
}

var (
	shorterRetention = lossySetting{lower, "records beyond the shorter retention are deleted"}
	otherCleanup     = lossySetting{func(from, to string) bool { return from != to }, "a different cleanup policy deletes different records"}
	fewerReplicas    = lossySetting{lower, "fewer replicas have a record when it is acknowledged"}
	uncleanElection  = lossySetting{func(from, to string) bool { return from != to && to != "false" }, "a replica without the latest records can become leader"}
)

// lossySettings are the settings of topics and brokers whose change can lose records. A shorter local retention loses none (S10).
var lossySettings = map[string]lossySetting{
	"retention.ms": shorterRetention, "retention.bytes": shorterRetention,
	"log.retention.ms": shorterRetention, "log.retention.minutes": shorterRetention, "log.retention.hours": shorterRetention, "log.retention.bytes": shorterRetention,
	"cleanup.policy": otherCleanup, "log.cleanup.policy": otherCleanup,
	minISRConfig:                     fewerReplicas,
	"unclean.leader.election.enable": uncleanElection,
	config.RemoteStorageEnable:       {becomes("false"), "the records that only the store has are deleted"},
	config.BackupEnable:              {becomes("false"), "new backups lack the topic's records"},
	config.RemoteCopyDisable:         {becomes("true"), "no further records are uploaded, so backups lack them"},
	"topic.delete.delay.ms":          {lower, "deleted topics leave the trash earlier"},
}

// securitySettings are the settings of the cluster that decide who needs permissions.
var securitySettings = []string{"authorizer.class.name", "authorizer.audit", "super.users"}

// becomes returns a test for a change to the value.
func becomes(value string) func(from, to string) bool {
	return func(from, to string) bool { return from != to && to == value }
}

// lower reports whether a number is lower than another one. Negative numbers stand for no limit.
func lower(from, to string) bool {
	a, errA := strconv.ParseInt(from, 10, 64)
	b, errB := strconv.ParseInt(to, 10, 64)
	return errA != nil || errB != nil || uint64(b) < uint64(a)
}

// loses returns why changing a setting from one value to another can lose records, or "". A change counts as lossy if
// the default that would apply is unknown.
func (o *UndoOptions) loses(r Resource, setting string, from, to value) string {
	l, ok := lossySettings[setting]
	if !ok {
		return ""
	}
	for _, v := range [...]*value{&from, &to} {
		if !v.set && o.Default != nil {
			v.text, v.set = o.Default(r, setting)
		}
	}
	if from.set && to.set && !l.loses(from.text, to.text) {
		return ""
	}
	return l.reason
}
