package mirror

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/fakeaws"
)

func TestASourceOnAmazonMSK(t *testing.T) {
	fakeaws.Start(t)
	versions := kversion.Stable()
	for _, key := range []kmsg.Key{kmsg.DescribeLogDirs, kmsg.DescribeUserSCRAMCredentials} {
		versions.SetMaxKeyVersion(key.Int16(), -1)
	}
	fake, cl, _ := startSource(t, nil, kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"), kfake.MaxVersions(versions))
	write(t, cl, "orders", 0, 10)
	var refuse atomic.Bool
	fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		switch resp := req.ResponseKind().(type) {
		case *kmsg.SASLHandshakeResponse:
			return resp, nil, true
		case *kmsg.SASLAuthenticateResponse:
			login := string(req.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes)
			if resp.SASLAuthBytes = []byte("{}"); refuse.Load() || !strings.Contains(login, `"x-amz-credential":"reader+aws-msk-iam-auth++key/`) {
				resp.ErrorCode = kerr.SaslAuthenticationFailed.Code
			}
			return resp, nil, true
		}
		return nil, nil, false
	})
	r := newCheckRig(t)
	text := "bootstrap.servers=" + fake.ListenAddrs()[0] + "\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=AWS_MSK_IAM\n" +
		`sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required awsRoleArn="arn:aws:iam::123456789012:role/reader" awsRoleAccessKeyId=key awsRoleSecretAccessKey=s;`
	for _, dir := range r.dirs {
		if err := os.WriteFile(filepath.Join(dir, "m.properties"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	wantSentences(t, r.check(metadata.Mirror{ACLs: true}).Obstacles, "applies no ACLs to IAM identities: give --no-acls")
	got := r.check(metadata.Mirror{})
	wantSentences(t, got.Obstacles)
	wantSentences(t, got.Warnings, "deny them kafka-cluster:WriteData", "every client can read their copies", "does not offer the request DescribeLogDirs")
	if got.Topics != 1 || got.Bytes != none {
		t.Errorf("%+v", got)
	}
	refuse.Store(true)
	wantSentences(t, r.check(metadata.Mirror{}).Obstacles, "kafka-cluster:Connect")

	if err := os.Chmod(filepath.Join(r.dirs[0], "m.properties"), 0o644); err != nil {
		t.Fatal(err)
	}
	wantSentences(t, r.check(metadata.Mirror{}).Obstacles, "it has a secret")
}

func TestASourceOnConfluentCloud(t *testing.T) {
	fake, _, _ := startSource(t, nil, kfake.ClusterID("lkc-1"), kfake.SeedTopics(1, "orders"))
	fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		switch resp := req.ResponseKind().(type) {
		case *kmsg.DescribeLogDirsResponse:
			resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
			return resp, nil, true
		case *kmsg.DescribeUserSCRAMCredentialsResponse:
			resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
			return resp, nil, true
		}
		return nil, nil, false
	})
	r := newCheckRig(t)
	r.checkers[0].o.EnforcesACLs = func() bool { return true }
	got := r.check(metadata.Mirror{Bootstrap: fake.ListenAddrs(), ACLs: true})
	wantSentences(t, got.Obstacles)
	wantSentences(t, got.Warnings, "role bindings", "by number", "no ACL here allows access to orders", "size of the source is unknown", "users are unknown")
}

func TestASourceThatListsNoACLs(t *testing.T) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.DescribeACLs.Int16(), -1)
	fake, _, _ := startSource(t, nil, kfake.SeedTopics(1, "orders"), kfake.MaxVersions(versions))
	r := newCheckRig(t)
	wantSentences(t, r.check(metadata.Mirror{Bootstrap: fake.ListenAddrs(), ACLs: true}).Obstacles, "does not offer the request DescribeACLs")
	wantSentences(t, r.check(metadata.Mirror{Bootstrap: fake.ListenAddrs()}).Obstacles)
}
