// Package fakeaws keeps a test of AWS logins away from real credentials and addresses, and stands in for STS and a container's role.
package fakeaws

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// Secret belongs to every key of the fake.
const Secret = "dummy-secret"

// AWS is a fake on loopback. The id of each key that it issues describes the request: ROLE+SESSION+EXTERNAL-ID+CALLER for STS, where
// CALLER is a key id or a web identity's token. It refuses the role "closed", and keys of the role "brief" end after a minute.
type AWS struct {
	Container string // for AWS_CONTAINER_CREDENTIALS_FULL_URI; its key is "container"
	Config    string // the path of the configuration file, which does not exist yet
	Requests  atomic.Int32
}

var signer = regexp.MustCompile(`Credential=([^/]+)/`)

// Start replaces the AWS variables and HOME until the test ends. The instance lookup is off, and the test fails if it is tried.
func Start(t *testing.T) *AWS {
	home, a := t.TempDir(), new(AWS)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a.Requests.Add(1)
		action, role, life := r.FormValue("Action"), filepath.Base(r.FormValue("RoleArn")), time.Hour
		if role == "brief" {
			life = time.Minute
		}
		end := time.Now().Add(life).UTC().Format(time.RFC3339)
		switch {
		case r.URL.Path == "/container":
			fmt.Fprintf(w, `{"AccessKeyId": "container", "SecretAccessKey": %q, "Token": "a token", "Expiration": %q}`, Secret, end)
		case action == "":
			t.Errorf("unexpected request for %s", r.URL.Path)
			http.NotFound(w, r)
		case role == "closed":
			http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>not this role</Message></Error></ErrorResponse>", http.StatusForbidden)
		default:
			caller := append(signer.FindStringSubmatch(r.Header.Get("Authorization")), "", "")[1]
			id := strings.Join([]string{role, r.FormValue("RoleSessionName"), r.FormValue("ExternalId"), cmp.Or(caller, r.FormValue("WebIdentityToken"))}, "+")
			fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>%s</AccessKeyId><SecretAccessKey>%s</SecretAccessKey>"+
				"<SessionToken>a token</SessionToken><Expiration>%s</Expiration></Credentials></%[1]sResult></%[1]sResponse>", action, id, Secret, end)
		}
	}))
	t.Cleanup(server.Close)
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	a.Container, a.Config = server.URL+"/container", filepath.Join(home, "config")
	for name, value := range map[string]string{"HOME": home, "AWS_CONFIG_FILE": a.Config, "AWS_SHARED_CREDENTIALS_FILE": filepath.Join(home, "credentials"),
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_EC2_METADATA_SERVICE_ENDPOINT": server.URL, "AWS_ENDPOINT_URL": server.URL,
		"AWS_ENDPOINT_URL_STS": server.URL, "AWS_REGION": "eu-test-1"} {
		t.Setenv(name, value)
	}
	return a
}
