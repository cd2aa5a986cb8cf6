package cluster

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestDoctorSecurityChecks(t *testing.T) {
	user := func(name string, kind metadata.DigestKind) metadata.Event {
		return &metadata.UserChanged{Name: name, Credentials: []metadata.Credential{{Mechanism: metadata.ScramSHA512, Iterations: 4096, DigestKind: kind}}}
	}
	acl := func(host string, p metadata.Permission) metadata.Event {
		return &metadata.ACLsChanged{ACLPattern: metadata.ACLPattern{Resource: metadata.ACLTopic, Type: metadata.PatternLiteral, Name: "t"},
			Add: []metadata.ACLEntry{{Principal: "User:anna", Host: host, Operation: metadata.OpRead, Permission: p}}}
	}
	x := &examination{}
	if checkPasswords(x).Result != checkSkipped || checkACLHosts(x).Result != checkSkipped {
		t.Error("a result without the metadata")
	}
	x.image = metadata.Empty()
	for i, step := range []struct {
		event          metadata.Event
		check          func(*examination) diagnosis
		result, naming string
	}{
		{&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: 3, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}}, checkPasswords, checkOK, ""},
		{user("anna", metadata.DigestDerived), checkPasswords, checkProblem, "user anna"},
		{&metadata.VersionFinalized{MetadataVersion: 4}, checkACLHosts, checkOK, ""},
		{&metadata.DigestsReplaced{}, checkPasswords, checkNote, "user anna"},
		{user("ben", metadata.DigestRandom), checkPasswords, checkNote, "user anna"},
		{user("anna", metadata.DigestRandom), checkPasswords, checkOK, ""},
		{acl("::1", metadata.PermissionDeny), checkACLHosts, checkOK, ""},
		{acl("10.0.0.0/8", metadata.PermissionAllow), checkACLHosts, checkNote, "10.0.0.0/8"},
		{acl("laptop", metadata.PermissionDeny), checkACLHosts, checkProblem, "laptop"},
	} {
		var err error
		if x.image, _, err = metadata.Apply(x.image, metadata.Entry{Offset: int64(i), Event: step.event}); err != nil {
			t.Fatal(err)
		}
		d := step.check(x)
		if text := strings.Join(d.Evidence, "\n"); d.Result != step.result || !strings.Contains(text, step.naming) || strings.Contains(text, "ben") {
			t.Errorf("step %d: %+v", i, d)
		}
	}
}
