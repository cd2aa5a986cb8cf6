package controller

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// The reasons for refusing a change of security.
var (
	ErrNoSuperUser   = errors.New("no super user has logged in")
	ErrLastSuperUser = errors.New("last super user")
)

// SecurityMode is the cluster-wide authorization mode.
type SecurityMode string

// The modes.
const (
	SecurityKept  SecurityMode = "" // does not change
	SecurityOff   SecurityMode = "disabled"
	SecurityAudit SecurityMode = "audit" // what would be denied is logged
	SecurityOn    SecurityMode = "enabled"
)

// SecurityChange changes the security of the cluster.
type SecurityChange struct {
	Mode SecurityMode
	// Add and Remove are principals that become super users, or stop being super users.
	Add, Remove []string
}

// ChangeSecurity changes the authorization mode and the super users. Permissions are turned on only at the request of a super user who
// has logged in, which proves that one can. The last super user cannot be removed while they are on.
//
// The state is in the settings of all brokers, so that it applies at once and DescribeConfigs shows it. Requests to change settings cannot change
// it, because these settings are read-only.
func (c *Controller) ChangeSecurity(ctx context.Context, ch SecurityChange) error {
	return c.propose(ctx, "change security", func(d *draft) error {
		if err := checkACLVersion(d.image()); err != nil {
			return err
		}
		for _, p := range ch.Add {
			if kind, name, ok := strings.Cut(p, ":"); !ok || kind != "User" || name == "" || strings.Contains(name, ";") {
				return refuse(ErrInvalidRequest, "%q cannot be a super user: expected a form like User:anna", p)
			}
		}
		settings := maps.Clone(d.image().Config(metadata.ResourceBroker, ""))
		if settings == nil {
			settings = map[string]string{}
		}
		for _, p := range ch.Remove {
			if slices.Contains(c.settings.superUsers(nil), p) && !slices.Contains(config.SplitPrincipals(settings[config.SuperUsers]), p) {
				return refuse(ErrInvalidRequest, "%s is a super user by %s in the configuration of node %d. Remove it there, and restart the node.",
					p, config.SuperUsers, c.nodeID)
			}
		}
		switch ch.Mode {
		case SecurityKept:
		case SecurityOff:
			settings[config.AuthorizerClass] = ""
			delete(settings, config.AuthorizerAudit)
		case SecurityAudit:
			settings[config.AuthorizerClass], settings[config.AuthorizerAudit] = config.StandardAuthorizer, "true"
		case SecurityOn:
			by := metalog.AuthorOf(ctx).Principal
			if !slices.Contains(c.settings.superUsers(settings), by) || by == metadata.Anonymous {
				return refuse(ErrNoSuperUser, "Only an authenticated super user can enable authorization, but the client is %s.", by)
			}
			ch.Add = append(slices.Clone(ch.Add), by) // other nodes may not be configured with it
			// An explicit false overrides the files of the nodes.
			settings[config.AuthorizerClass], settings[config.AuthorizerAudit] = config.StandardAuthorizer, "false"
		default:
			return refuse(ErrInvalidRequest, "Unknown security mode %q", ch.Mode)
		}
		return c.settings.setSuperUsers(d, settings, ch.Add, ch.Remove)
	})
}

// superUsers returns the principals that may do everything: those of the cluster and those that this node was started with.
func (sr *settingRules) superUsers(settings map[string]string) []string {
	return append(config.SplitPrincipals(settings[config.SuperUsers]), config.SplitPrincipals(sr.static[config.SuperUsers])...)
}

// setSuperUsers adds and removes super users in the new cluster-wide broker settings, and proposes the settings that changed.
func (sr *settingRules) setSuperUsers(d *draft, settings map[string]string, add, remove []string) error {
	before := d.image().Config(metadata.ResourceBroker, "")
	all := config.SplitPrincipals(settings[config.SuperUsers])
	all = slices.DeleteFunc(all, func(p string) bool { return slices.Contains(remove, p) })
	for _, p := range add {
		if !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	if settings[config.SuperUsers] = strings.Join(all, ";"); len(all) == 0 {
		delete(settings, config.SuperUsers)
	}
	closed := settings[config.AuthorizerClass] != "" && settings[config.AuthorizerAudit] != "true"
	if closed && len(sr.superUsers(settings)) == 0 && len(sr.superUsers(before)) > 0 {
		return refuse(ErrLastSuperUser, "The last super user cannot be removed: add another one first.")
	}
	if ev := difference(metadata.Resource{Type: metadata.ResourceBroker}, before, settings); ev != nil {
		return d.add(ev)
	}
	return nil
}

// firstSecurity enables authorization when the first broker of a new cluster registers, if Options.Closed is set.
func (c *Controller) firstSecurity(im *metadata.Image) []metadata.Event {
	if !c.closed || im.BrokerCount() > 0 || im.Cluster().MetadataVersion < metadata.ACLVersion {
		return nil
	}
	return []metadata.Event{&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Set: map[string]string{config.AuthorizerClass: config.StandardAuthorizer}}}
}
