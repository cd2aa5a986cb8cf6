package settings

import (
	"cmp"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// loss returns how the change can lose records on some node, or the zero value if it cannot.
func (r *ConfigChange) loss() config.Loss {
	l, declared := config.LossOf(r.Name)
	switch {
	case r.Name == "log.cleaner.delete.retention.ms" && r.To != nil: // earlier releases need --yes too
		l.Consent = config.ConsentRequire
	case !declared && strings.Contains(r.Name, "retention.") && config.BrokerSetting(r.Name) == nil: // of another product
		l, _ = config.LossOf(config.RetentionMs)
	}
	applies := func(file *string) bool {
		return l.Applies(r.effective(cmp.Or(r.From, file)), r.effective(cmp.Or(r.To, file)))
	}
	if len(r.files) == 0 && applies(nil) || slices.ContainsFunc(r.files, applies) {
		return l
	}
	return config.Loss{}
}

// DeletesRecords reports whether the change deletes records, and therefore needs a confirmation even without a terminal.
func (r *ConfigChange) DeletesRecords() bool { return r.loss().Consent == config.ConsentRequire }

// lossText describes what the change loses.
func (r *ConfigChange) lossText() string {
	switch r.Name {
	case config.TopicDeleteDelayMs:
		return "topics in the trash may be deleted permanently"
	case config.RemoteStorageEnable:
		return "the records that only the store has will be deleted"
	case config.BackupEnable:
		return "new backups will lack the records, and the earlier ones expire"
	case config.UncleanLeaderElection:
		return "partitions without an in-sync replica, also those that are offline now, will lose the records that their next leader lacks"
	case config.RemoteCopyDisable:
		return "uploads stop: backups will lack all later records, and a tiered topic keeps them on the disks"
	}
	if strings.Contains(r.Name, "retention.") && !strings.Contains(r.Name, "delete.") {
		return "records beyond the new " + r.Name + " will be deleted"
	}
	return r.loss().Reason
}

// WarnOfLosses prints each loss that needs no confirmation in a script, once. It returns a setting to ask about on a terminal, or "".
func WarnOfLosses(app *cli.App, rows []ConfigChange) (ask string) {
	said := map[string]bool{}
	for i := range rows {
		consent := rows[i].loss().Consent
		if consent == config.ConsentAsk && app.InTTY {
			ask = rows[i].Name
		}
		if text := rows[i].lossText(); (consent == config.ConsentWarn || consent == config.ConsentAsk) && !said[text] {
			said[text] = true
			app.Hintf("▲ %s", text)
		}
	}
	return ask
}

// turns reports whether a boolean setting changes to the value.
func (r *ConfigChange) turns(to bool) bool {
	is := func(v *string) bool { return strings.EqualFold(strings.TrimSpace(r.effective(v)), "true") }
	return is(r.From) != to && is(r.To) == to
}

// effective returns a value, or the default if the cluster does not report the effective value.
func (r *ConfigChange) effective(v *string) string {
	if v != nil {
		return *v
	}
	return config.BuiltIn(r.Name)
}
