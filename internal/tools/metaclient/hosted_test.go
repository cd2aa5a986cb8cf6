package metaclient

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/security/clientlogin"
	"github.com/chronik-io/chronik/internal/testkit/fakeaws"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

const (
	iamClasses = "software.amazon.msk.auth.iam."
	iamFile    = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=AWS_MSK_IAM\nsasl.client.callback.handler.class=" + iamClasses + "IAMClientCallbackHandler\n" +
		"sasl.jaas.config=" + iamClasses + "IAMLoginModule required "
	oauthLogin   = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
	oauthModule  = "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
	iamTokenFile = oauthLogin + "sasl.login.callback.handler.class=" + iamClasses + "IAMOAuthBearerLoginCallbackHandler\n" +
		"sasl.client.callback.handler.class=" + iamClasses + "IAMOAuthBearerLoginCallbackHandler\n" + oauthModule
	roles = "arn:aws:iam::123456789012:role/"
)

// loginWith connects a tool with a file to a broker that takes any login of one mechanism, and returns the first login.
func loginWith(t *testing.T, mechanism, file string) (string, error) {
	fake, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	first := make(chan string, 1)
	fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		switch req := req.(type) {
		case *kmsg.SASLHandshakeRequest:
			if req.Mechanism != mechanism {
				t.Errorf("mechanism %s", req.Mechanism)
			}
			return req.ResponseKind(), nil, true
		case *kmsg.SASLAuthenticateRequest:
			select {
			case first <- string(req.SASLAuthBytes):
			default:
			}
			resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
			if mechanism == clientlogin.IAM {
				resp.SASLAuthBytes = []byte(`{"version":"2020_10_22","request-id":"1"}`)
			}
			return resp, nil, true
		}
		return nil, nil, false
	})
	c, err := Connect(t.Context(), appWithFile(t, nil, "bootstrap.servers="+fake.ListenAddrs()[0]+"\n"+file))
	if err != nil {
		return "", err
	}
	defer c.Close()
	if err := c.kafka.Ping(t.Context()); err != nil {
		return "", err
	}
	return <-first, nil
}

// signedBy returns the key id of an IAM login, after it has checked the signature with Amazon's signer.
func signedBy(t *testing.T, login, region string) string {
	var got map[string]string
	if err := json.Unmarshal([]byte(login), &got); err != nil {
		t.Fatal(err)
	}
	id, _, _ := strings.Cut(got["x-amz-credential"], "/")
	at, _ := time.Parse("20060102T150405Z", got["x-amz-date"])
	req := &http.Request{Method: "GET", URL: &url.URL{Scheme: "kafka", Host: got["host"], Path: "/",
		RawQuery: "Action=kafka-cluster%3AConnect&X-Amz-Expires=" + got["x-amz-expires"]}}
	const emptyBody = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	want, _, err := v4.NewSigner().PresignHTTP(t.Context(), aws.Credentials{AccessKeyID: id, SecretAccessKey: fakeaws.Secret,
		SessionToken: got["x-amz-security-token"]}, req, emptyBody, "kafka-cluster", region, at)
	if err != nil || !strings.HasSuffix(want, "X-Amz-Signature="+got["x-amz-signature"]) {
		t.Errorf("%s is not signed like %s: %v", login, want, err)
	}
	return id
}

func profileWithKey(name, id string) string {
	return "[" + name + "]\naws_access_key_id=" + id + "\naws_secret_access_key=" + fakeaws.Secret + "\n"
}

func TestLoginsOfAmazonMSK(t *testing.T) {
	fake := fakeaws.Start(t)
	writeFile(t, fake.Config, profileWithKey("profile team", "team")+"[profile chained]\nsource_profile=team\nrole_arn="+roles+"reader\n")
	keys := map[string]string{"AWS_ACCESS_KEY_ID": "env", "AWS_SECRET_ACCESS_KEY": fakeaws.Secret}
	role := `awsRoleArn="` + roles + `reader" `
	for _, tt := range []struct {
		file string
		env  map[string]string
		want string
	}{
		{iamFile + ";", keys, "env"},
		{iamFile + `awsProfileName="team" awsDebugCreds=true awsMaxRetries="7" awsAddDefaultProviders="false";`, keys, "team"},
		{iamFile + `awsProfileName="chained";`, nil, "reader+aws-msk-iam-auth++team"},
		{iamFile + role + `awsRoleSessionName="s1" awsRoleExternalId="x1" awsStsRegion="us-west-2";`, keys, "reader+s1+x1+env"},
		{iamFile + role + `awsRoleAccessKeyId="file" awsRoleSecretAccessKey="s";`, keys, "reader+aws-msk-iam-auth++file"},
		{iamTokenFile + role + ";", keys, "reader+aws-msk-iam-auth++env"},
		{iamFile + ";", map[string]string{"AWS_CONTAINER_CREDENTIALS_FULL_URI": fake.Container}, "container"},
		{iamFile + ";", map[string]string{"AWS_ROLE_ARN": roles + "pod", "AWS_WEB_IDENTITY_TOKEN_FILE": writeFile(t, filepath.Join(t.TempDir(), "token"), "jwt")},
			"pod+aws-msk-iam-auth++jwt"},
	} {
		t.Run(tt.want, func(t *testing.T) {
			for name, value := range tt.env {
				t.Setenv(name, value)
			}
			login, err := loginWith(t, clientlogin.IAM, tt.file)
			if err != nil {
				t.Fatal(err)
			}
			if got := signedBy(t, login, "eu-test-1"); got != tt.want {
				t.Errorf("signed by %s", got)
			}
		})
	}
}

func TestIAMTakesNoOtherIdentity(t *testing.T) {
	writeFile(t, fakeaws.Start(t).Config, "[profile broken]\ncredential_process=echo hunter2\n")
	refused := func(options, want string) {
		t.Helper()
		if _, err := loginWith(t, clientlogin.IAM, iamFile+options); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %s", options, err, want)
		}
	}
	refused(";", "get AWS credentials: there are none") // without a request to the instance lookup
	t.Setenv("AWS_ACCESS_KEY_ID", "env")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hunter2")
	refused(`awsRoleArn="`+roles+`closed";`, "not this role")
	refused(`awsProfileName="absent";`, "absent")
	refused(`awsProfileName="broken";`, "credential_process")
	t.Setenv("AWS_REGION", "")
	refused(";", "set AWS_REGION")
}

func TestAWSCredentialsAreRenewed(t *testing.T) {
	fake := fakeaws.Start(t)
	writeFile(t, fake.Config, profileWithKey("default", "old"))
	signer := func(t *testing.T, role string) func() string {
		m, err := clientlogin.Mechanisms(map[string]string{"sasl.mechanism": clientlogin.IAM, "sasl.aws.role.arn": role}, explainToken)
		if err != nil {
			t.Fatal(err)
		}
		return func() string {
			_, login, err := m[0].Authenticate(t.Context(), "b-1.shop.kafka.us-west-2.amazonaws.com:9098") // signs, and connects nowhere
			if err != nil {
				t.Fatal(err)
			}
			return signedBy(t, string(login), "us-west-2")
		}
	}
	for role, want := range map[string]int32{"reader": 1, "brief": 2} {
		sign := signer(t, roles+role)
		if first, second := sign(), sign(); first != second || fake.Requests.Swap(0) != want {
			t.Errorf("two logins as %s must take %d requests", role, want)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		sign := signer(t, "")
		got := sign()
		writeFile(t, fake.Config, profileWithKey("default", "new"))
		got += " " + sign()
		time.Sleep(2 * time.Minute)
		if got += " " + sign(); got != "old old new" {
			t.Errorf("signed by %s", got)
		}
	})
	if got := clientlogin.Protocol(map[string]string{"sasl.mechanism": "aws_msk_iam"}); got != "sasl_ssl" {
		t.Errorf("IAM implies %s", got)
	}
}

func TestLoginsOfConfluentCloud(t *testing.T) {
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"access_token": "jwt", "expires_in": 3600}`)
	}))
	defer provider.Close()
	const librdkafka = "sasl.oauthbearer.method=oidc\nsasl.oauthbearer.client.id=a\nsasl.oauthbearer.client.secret=b\nsasl.oauthbearer.extensions=logicalCluster=lkc-1, "
	for _, file := range []string{
		"client.dns.lookup=use_all_dns_ips\nbasic.auth.user.info=a:b\n" + oauthModule +
			"\\\n clientId='a' clientSecret='b' \\\n extension_logicalCluster='lkc-1' extension_identityPoolId='pool-1,pool-2';",
		librdkafka + `identityPoolId=pool-1\,pool-2`,
		librdkafka + `identityPoolId=pool-1\\,pool-2,`,
	} {
		got, err := loginWith(t, "OAUTHBEARER", oauthLogin+"sasl.oauthbearer.token.endpoint.url="+provider.URL+"\n"+file)
		if want := "n,,\x01auth=Bearer jwt\x01identityPoolId=pool-1,pool-2\x01logicalCluster=lkc-1\x01\x01"; err != nil || got != want {
			t.Errorf("%s: %q, %v", file, got, err)
		}
	}
}

func TestHostedLoginsAreNeverWeakened(t *testing.T) {
	fakeaws.Start(t)
	const token = oauthLogin + "sasl.oauthbearer.token.endpoint.url=http://127.0.0.1:1\n" + oauthModule + "clientId=a clientSecret=hunter2 "
	for text, want := range map[string]string{
		iamFile + "awsProfileName=a awsRoleArn=b;":                    "cannot be combined",
		iamFile + "awsRoleExternalId=hunter2;":                        "(awsRoleArn) is missing",
		iamFile + "awsRoleArn=a awsRoleSecretAccessKey=hunter2;":      "are both needed",
		iamFile + "awsAddDefaultProviders=true;":                      "not supported: awsAddDefaultProviders",
		iamFile + "awshunter2=a;":                                     "begins with aws",
		iamFile + ";\nsasl.username=anna":                             "takes no user",
		iamFile + ";\nsasl.mechanism=PLAIN":                           "must be AWS_MSK_IAM",
		iamFile + ";\nsasl.client.callback.handler.class=hunter2":     "supports only",
		iamTokenFile + "clientId=hunter2;":                            "not supported",
		token + "awsRoleArn=a;":                                       "not supported: awsRoleArn",
		token + "extension_auth=hunter2;":                             "extension_NAME",
		token + "extension_a=1 extension_a=2;":                        "extension_NAME",
		token + `extension_a="hunter2\\001b=c";`:                      "extension_NAME",
		token + "extension_a=1;\nsasl.oauthbearer.extensions=b=2":     "different values",
		token + ";\nsasl.oauthbearer.extensions=hunter2":              "extension_NAME",
		scramLogin + scramModule + "username=a extension_a=hunter2 ;": "begins with extension_",
	} {
		_, err := ResolveTarget(appWithFile(t, nil, text))
		if cli.ExitCode(err) != cli.ExitUsage || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}
