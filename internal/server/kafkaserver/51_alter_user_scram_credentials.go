package kafkaserver

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/security/authn"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.AlterUserSCRAMCredentials, min: 0, max: 0}, (*adminAPIs).alterUserSCRAMCredentials, (*adminAPIs).alterUserSCRAMCredentialsResponse)
	mapErrors(
		errorMapping{controller.ErrUnacceptableCredential, kerr.UnacceptableCredential},
		errorMapping{controller.ErrUnknownCredential, kerr.ResourceNotFound},
		errorMapping{controller.ErrDuplicateCredential, kerr.DuplicateResource},
		errorMapping{controller.ErrUnknownMechanism, kerr.UnsupportedSaslMechanism},
	)
}

// alterUserSCRAMCredentials creates and deletes users, and changes their passwords.
func (h *adminAPIs) alterUserSCRAMCredentials(ctx context.Context, req *kmsg.AlterUserSCRAMCredentialsRequest) ([]controller.ItemResult, error) {
	var changes []controller.CredentialChange
	for _, d := range req.Deletions {
		changes = append(changes, controller.CredentialChange{User: d.Name, Mechanism: scramMechanisms[d.Mechanism]})
	}
	for _, u := range req.Upsertions {
		m := scramMechanisms[u.Mechanism]
		changes = append(changes, controller.CredentialChange{User: u.Name, Mechanism: m, Iterations: u.Iterations,
			Secret: authn.NewSecret(m, slices.Clone(u.Salt), u.SaltedPassword)}) // the request aliases its frame
	}
	if chronikapi.HasAllMechanisms(req) {
		return h.controller.AlterUsers(ctx, changes)
	}
	return h.controller.AlterCredentials(ctx, changes)
}

func (h *adminAPIs) alterUserSCRAMCredentialsResponse(req *kmsg.AlterUserSCRAMCredentialsRequest, results []controller.ItemResult, err error) kmsg.Response {
	resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	add := func(user string, err error) {
		r := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
		r.User, r.ErrorCode, r.ErrorMessage = user, errorCode(err), refusalText(err)
		resp.Results = append(resp.Results, r)
	}
	for _, r := range results {
		add(r.Name, r.Err)
	}
	if err == nil {
		return resp
	}
	seen := map[string]bool{}
	fail := func(user string) {
		if !seen[user] {
			add(user, err)
		}
		seen[user] = true
	}
	for _, d := range req.Deletions {
		fail(d.Name)
	}
	for _, u := range req.Upsertions {
		fail(u.Name)
	}
	return resp
}
