package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// RestoreAccess adds the users, ACLs, quotas and settings of groups of another cluster's image. Users and settings that exist here stay.
// Credentials get new digests. It returns a sentence for each of the first refusals, and may be repeated.
func (rs *Restores) RestoreAccess(ctx context.Context, old *metadata.Image) (notes []string, err error) {
	note := func(what string, refusal error) {
		if refusal != nil && len(notes) < metadata.MaxRestoreNotes/2 {
			notes = append(notes, fmt.Sprintf("%s did not return: %s", what, refusal))
		}
	}
	users := slices.Collect(old.Users())
	refusals, err := proposeEach(ctx, rs.proposer, "restore users", users, func(d *draft, _ *partitionImages, u *metadata.User) error { return rs.restoreUser(d, u) })
	if err != nil {
		return nil, err
	}
	for i := range refusals {
		note("User "+users[i].Name, refusals[i])
	}
	if err := rs.restoreACLs(ctx, old); err != nil {
		return nil, err
	}
	for some := range slices.Chunk(missingSettings(rs.log.Image(), old), mirrorBatch) {
		if refusals, err = rs.alterConfigs(ctx, some, false); err != nil {
			return nil, err
		}
		for i := range refusals {
			note(fmt.Sprintf("The settings of %s %s", some[i].Resource.Type, some[i].Resource.Name), refusals[i])
		}
	}
	return notes, nil
}

func (rs *Restores) restoreUser(d *draft, u *metadata.User) error {
	if d.image().User(u.Name) != nil {
		return nil
	}
	if len(u.Secrets) != len(u.Credentials) {
		return refuse(ErrUnacceptableCredential, "The backup lacks its keys.")
	}
	var changes []CredentialChange
	for i, credential := range u.Credentials {
		changes = append(changes, CredentialChange{User: u.Name, Mechanism: credential.Mechanism, Iterations: credential.Iterations, Secret: &u.Secrets[i]})
	}
	return rs.alterUser(d, u.Name, changes)
}

// restoreACLs fails if one is refused: without a DENY entry, the others could allow too much.
func (rs *Restores) restoreACLs(ctx context.Context, old *metadata.Image) error {
	var denying, allowing []metadata.ACL
	for set := range old.ACLs() {
		for _, e := range set.Entries {
			if a := (metadata.ACL{ACLPattern: set.ACLPattern, ACLEntry: e}); e.Permission == metadata.PermissionDeny {
				denying = append(denying, a)
			} else {
				allowing = append(allowing, a)
			}
		}
	}
	for some := range slices.Chunk(append(denying, allowing...), mirrorBatch) {
		refusals, err := rs.createACLs(ctx, some)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(refusals, func(err error) bool { return err != nil }); i >= 0 {
			return refuse(ErrRestoreRefused, "An ACL of the backup is refused: %s", refusals[i])
		}
	}
	return nil
}

// missingSettings returns the quotas and settings of groups that old has and im lacks.
func missingSettings(im, old *metadata.Image) (all []ResourceChanges) {
	for r, values := range old.Configs() {
		if r.Type != metadata.ResourceQuota && r.Type != metadata.ResourceGroup {
			continue
		}
		var changes []ConfigChange
		for _, name := range slices.Sorted(maps.Keys(values)) {
			if _, set := im.Config(r.Type, r.Name)[name]; !set {
				changes = append(changes, ConfigChange{Name: name, Op: OpSet, Value: new(values[name])})
			}
		}
		if len(changes) > 0 {
			all = append(all, ResourceChanges{r, changes})
		}
	}
	return all
}
