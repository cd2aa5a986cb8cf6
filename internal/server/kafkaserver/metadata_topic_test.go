package kafkaserver

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"math"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/security/authn"
)

// Nothing that depends on a password and its salt alone leaves a node once its version is finalized, whenever the password was set.
func TestPasswordsCannotBeGuessed(t *testing.T) {
	s := adminServer(t, nil)
	c := s.deps.Controller
	if err := c.FinalizeVersion(t.Context(), metadata.RandomDigestsVersion-1, false); err != nil {
		t.Fatal(err)
	}
	var derived []string
	alter := func(user, mechanism, password string) {
		t.Helper()
		ch := controller.CredentialChange{User: user, Mechanism: mechanism, Iterations: 4096}
		if password != "" {
			ch.Secret = authn.NewSecret(mechanism, []byte("salt"), []byte(password))
			derived = append(derived, base64.StdEncoding.EncodeToString(ch.Secret.Digest()))
		}
		if results, err := c.AlterCredentials(t.Context(), []controller.CredentialChange{ch}); err != nil || results[0].Err != nil {
			t.Fatal(err, results)
		}
	}
	alter("old", metadata.ScramSHA256, "1")
	alter("old", metadata.ScramSHA512, "1")
	before := s.image()
	login := authn.Login{User: "old", Credential: before.User("old").Credentials[1]}
	s.upgrade(t)
	hiddenBefore := s.image().Cluster().HiddenBefore
	alter("new", metadata.ScramSHA512, "2")
	alter("old", metadata.ScramSHA256, "") // the entry repeats the other secret, and has no new one
	if !login.Valid(s.image()) {
		t.Error("the upgrade has ended a login")
	}

	shown, err := s.readMetadataLog(nil, 0, 1<<20, true)
	if err != nil {
		t.Fatal(err)
	}
	var image chronikapi.GetImageResponse
	if err := s.node.fillImage(&request{}, &image, math.MaxInt64); err != nil {
		t.Fatal(err)
	}
	for _, text := range append(derived, "secrets", "nonce") {
		if bytes.Contains(shown, []byte(text)) || bytes.Contains(image.Image, []byte(text)) {
			t.Errorf("clients see %s", text)
		}
	}
	entries, _, err := s.deps.Meta.ReadEntries(0, 1<<20)
	if err != nil || hiddenBefore <= before.Offset() {
		t.Fatal(err, hiddenBefore)
	}
	for _, e := range entries {
		_, reported := s.node.entryHash(e.Offset)
		public := e.Offset >= hiddenBefore
		if bytes.Contains(shown, []byte(hex.EncodeToString(e.Hash[:]))) != public || reported != public {
			t.Errorf("the hash of entry %d must be shown: %v", e.Offset, public)
		}
		if public && bytes.Contains(e.Payload, []byte("storedKey")) && !strings.Contains(string(e.Payload), `"nonce":`) {
			t.Errorf("the hash of entry %d depends on no random value", e.Offset)
		}
	}
	hash := before.Hash().Bytes()
	batch, err := entryBatch([]metalog.Entry{{Type: metalog.EntryImageHash, Offset: before.Offset() + 1, Payload: hash[:]}}, hiddenBefore)
	if err != nil || bytes.Contains(batch, hash[:]) {
		t.Errorf("clients see the hash of an old image: %v", err)
	}
	if err := s.node.describeImage(&image, before); err != nil || image.Hash == hash || bytes.Contains(image.Image, []byte(derived[0])) {
		t.Errorf("clients see an old image as it is: %v", err)
	}
}
