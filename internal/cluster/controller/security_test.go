package controller

import (
	"context"
	"testing"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestChangeSecurity(t *testing.T) {
	log := foundedLog(t)
	c := clusterOn(t, log, 1, nil)
	as := func(principal string) context.Context {
		return metalog.WithAuthor(t.Context(), metadata.Author{Principal: principal})
	}
	admin := CredentialChange{User: "admin", Mechanism: metadata.ScramSHA512, Iterations: 4096,
		Secret: &metadata.CredentialSecret{Salt: []byte("s"), StoredKey: []byte("k"), ServerKey: []byte("k")}}
	if results, err := c.AlterCredentials(t.Context(), []CredentialChange{admin}); err != nil || results[0].Err != nil {
		t.Fatal(err, results)
	}
	all := "User:admin;User:CN=ben"
	on := config.StandardAuthorizer
	for _, step := range []struct {
		name         string
		by           string
		change       SecurityChange
		err          error
		class, audit string
		super        string
	}{
		{"audit", metadata.Anonymous, SecurityChange{Mode: SecurityAudit}, nil, on, "true", ""},
		{"without a super user", metadata.Anonymous, SecurityChange{Mode: SecurityOn}, ErrNoSuperUser, on, "true", ""},
		{"not a principal", metadata.AdminSocket, SecurityChange{Add: []string{"admin"}}, ErrInvalidRequest, on, "true", ""},
		{"two principals in one", metadata.AdminSocket, SecurityChange{Add: []string{"User:a;User:b"}}, ErrInvalidRequest, on, "true", ""},
		{"super users", metadata.AdminSocket, SecurityChange{Add: []string{"User:admin", "User:CN=ben", "User:admin"}}, nil, on, "true", all},
		{"from the admin socket", metadata.AdminSocket, SecurityChange{Mode: SecurityOn}, ErrNoSuperUser, on, "true", all},
		{"by another user", "User:anna", SecurityChange{Mode: SecurityOn}, ErrNoSuperUser, on, "true", all},
		{"by a super user", "User:admin", SecurityChange{Mode: SecurityOn}, nil, on, "false", all},
		{"remove one", "User:admin", SecurityChange{Remove: []string{"User:CN=ben"}}, nil, on, "false", "User:admin"},
		{"remove the last one", "User:admin", SecurityChange{Remove: []string{"User:admin"}}, ErrLastSuperUser, on, "false", "User:admin"},
		{"unknown mode", "User:admin", SecurityChange{Mode: "on"}, ErrInvalidRequest, on, "false", "User:admin"},
	} {
		expect(t, step.name, c.ChangeSecurity(as(step.by), step.change), step.err)
		got := log.Image().Config(metadata.ResourceBroker, "")
		if got[config.AuthorizerClass] != step.class || got[config.AuthorizerAudit] != step.audit || got[config.SuperUsers] != step.super {
			t.Errorf("%s: got %v", step.name, got)
		}
	}
	settings := func() map[string]string { return log.Image().Config(metadata.ResourceBroker, "") }
	remove := []CredentialChange{{User: "admin", Mechanism: metadata.ScramSHA512}}
	results, err := c.AlterCredentials(t.Context(), remove)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, "delete the last super user", results[0].Err, ErrLastSuperUser)
	if log.Image().User("admin") == nil {
		t.Error("the last super user was deleted")
	}

	// Requests for settings cannot turn permissions off, nor can they be left out when all settings are replaced.
	cluster := metadata.Resource{Type: metadata.ResourceBroker}
	for _, op := range []ConfigOp{OpSet, OpDelete} {
		errs, err := c.IncrementalAlterConfigs(t.Context(), []ResourceChanges{{cluster, []ConfigChange{{config.AuthorizerClass, op, str("")}}}}, false)
		if err != nil {
			t.Fatal(err)
		}
		expect(t, "alter the setting", errs[0], ErrInvalidRequest)
	}
	if errs, err := c.AlterConfigs(t.Context(), []ResourceChanges{{cluster, []ConfigChange{{"log.retention.ms", OpSet, str("1000")}}}}, false); err != nil || errs[0] != nil {
		t.Fatal(err, errs)
	}
	if got := settings(); got[config.AuthorizerClass] != on || got[config.SuperUsers] != "User:admin" || got["log.retention.ms"] != "1000" {
		t.Errorf("after all settings were replaced: %v", got)
	}

	expect(t, "disable", c.ChangeSecurity(as("User:admin"), SecurityChange{Mode: SecurityOff}), nil)
	if results, err := c.AlterCredentials(t.Context(), remove); err != nil || results[0].Err != nil {
		t.Fatal(err, results)
	}
	if got := settings(); got[config.AuthorizerClass] != "" || got[config.SuperUsers] != "" {
		t.Errorf("after the super user was deleted: %v", got)
	}
}

// The cluster cannot remove a super user from the file of a node, but overrides its audit mode.
func TestChangeSecurityWithStaticSettings(t *testing.T) {
	log := foundedLog(t)
	c := New(Options{Log: log, NodeID: 1, Static: map[string]string{config.SuperUsers: "User:ben;User:carl", config.AuthorizerAudit: "true"}})
	ctx := metalog.WithAuthor(t.Context(), metadata.Author{Principal: "User:ben"})
	expect(t, "enable", c.ChangeSecurity(ctx, SecurityChange{Mode: SecurityOn}), nil)
	if config.BrokerBool(config.AuthorizerAudit, c.settings.layers(log.Image(), "")) {
		t.Error("the node still only audits")
	}
	expect(t, "remove", c.ChangeSecurity(ctx, SecurityChange{Remove: []string{"User:carl"}}), ErrInvalidRequest)
}

// foundedLog is the log of a new cluster of two nodes, none of which has registered.
func foundedLog(t *testing.T) *memoryLog {
	log := &memoryLog{im: metadata.Empty()}
	apply(t, log, &metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.LatestVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}, {NodeID: 2, DiskID: uuid.UUID{2}}}})
	return log
}

// A cluster that begins closed has permissions before its first broker serves. An open one does not get them from a node with TLS.
func TestBeginsClosed(t *testing.T) {
	register := func(log *memoryLog, id int32, closed bool) bool {
		t.Helper()
		c := New(Options{Log: log, NodeID: 1, Closed: closed})
		if _, err := c.RegisterBroker(t.Context(), Registration{BrokerID: id, Incarnation: uuid.New(), DiskID: uuid.UUID{byte(id)}}); err != nil {
			t.Fatal(err)
		}
		return log.Image().Config(metadata.ResourceBroker, "")[config.AuthorizerClass] != ""
	}
	if log := foundedLog(t); !register(log, 1, true) || !register(log, 2, false) {
		t.Error("a new cluster with TLS is open")
	}
	if log := foundedLog(t); register(log, 1, false) || register(log, 2, true) {
		t.Error("an open cluster was closed by its second broker")
	}
}
