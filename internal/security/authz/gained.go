package authz

import (
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// NamedTopic is the name of a topic, with the image whose ACLs apply to it.
type NamedTopic struct {
	Image *metadata.Image
	Name  string
}

// Gained returns the sorted principals that may use a topic for an operation, from some host from
// which they may not use one of its former names. User:* stands for those that no ACL of the names
// mentions.
func (a *Authorizer) Gained(op metadata.ACLOperation, topic NamedTopic, former ...NamedTopic) (principals []string) {
	hosts := map[string][]string{anyUser: {metadata.Wildcard}}
	for _, t := range append([]NamedTopic{topic}, former...) {
		for set := range t.Image.ACLsFor(metadata.ACLTopic, t.Name) {
			for _, e := range set.Entries {
				if !slices.Contains(hosts[e.Principal], e.Host) {
					hosts[e.Principal] = append(hosts[e.Principal], e.Host)
				}
			}
		}
	}
	for _, principal := range slices.Sorted(maps.Keys(hosts)) {
		for _, host := range slices.Concat(hosts[principal], hosts[anyUser]) {
			denies := func(t NamedTopic) bool {
				c := Client{Principal: principal, Host: host}
				return !a.Decide(t.Image, c, op, Resource{metadata.ACLTopic, t.Name}).Allowed
			}
			if !denies(topic) && slices.ContainsFunc(former, denies) {
				principals = append(principals, principal)
				break
			}
		}
	}
	return principals
}
