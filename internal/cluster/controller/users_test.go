package controller

import (
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func TestAlterUsersChangesAllOrNothing(t *testing.T) {
	log := foundedLog(t)
	c := clusterOn(t, log, 1, nil)
	secret := &metadata.CredentialSecret{Salt: []byte("s"), StoredKey: []byte("k"), ServerKey: []byte("k")}
	set256, set512 := CredentialChange{"admin", metadata.ScramSHA256, 4096, secret}, CredentialChange{"admin", metadata.ScramSHA512, 4096, secret}
	results, err := c.AlterCredentials(t.Context(), []CredentialChange{set256, set512})
	if err != nil {
		t.Fatal(err)
	}
	expect(t, "Kafka's request", results[0].Err, ErrDuplicateCredential)
	expect(t, "super user", c.ChangeSecurity(t.Context(), SecurityChange{Add: []string{"User:admin"}}), nil)
	apply(t, log, &metadata.ConfigChanged{Resource: metadata.ResourceBroker, Set: map[string]string{"authorizer.class.name": "on"}})
	for _, step := range []struct {
		name        string
		changes     []CredentialChange
		err         error
		credentials int
	}{
		{"one is weak", []CredentialChange{set256, {"admin", metadata.ScramSHA512, 1, secret}}, ErrUnacceptableCredential, 0},
		{"one twice", []CredentialChange{set256, set256}, ErrDuplicateCredential, 0},
		{"both", []CredentialChange{set512, set256}, nil, 2},
		{"the last super user", []CredentialChange{{User: "admin", Mechanism: metadata.ScramSHA256}, {User: "admin", Mechanism: metadata.ScramSHA512}}, ErrLastSuperUser, 2},
	} {
		results, err := c.AlterUsers(t.Context(), step.changes)
		if err != nil || len(results) != 1 {
			t.Fatal(err, results)
		}
		expect(t, step.name, results[0].Err, step.err)
		n := 0
		if u := log.Image().User("admin"); u != nil {
			n = len(u.Credentials)
		}
		if n != step.credentials {
			t.Errorf("%s: %d credentials", step.name, n)
		}
	}
}
