//go:build deploy

package chart

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

const apiServer = "https://127.0.0.1:6443"

var errNotFound = errors.New("not found")

// controlPlane is a Kubernetes without machines. It is safe for concurrent use.
type controlPlane struct {
	dir, token string
	client     *http.Client
}

func startControlPlane(t *testing.T) *controlPlane {
	c := &controlPlane{dir: t.TempDir(), token: rand.Text()}
	c.writeCredentials(t)
	c.start(t, "etcd", "--data-dir=etcd", "--unsafe-no-fsync", "--log-level=warn", "--listen-client-urls=http://127.0.0.1:2379",
		"--advertise-client-urls=http://127.0.0.1:2379")
	c.start(t, "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1", "--advertise-address=10.95.0.1",
		"--endpoint-reconciler-type=none", "--cert-dir=.", "--token-auth-file=tokens.csv", "--service-cluster-ip-range=10.96.0.0/24,fd00:96::/120",
		"--service-account-issuer="+apiServer, "--service-account-key-file=accounts.key", "--service-account-signing-key-file=accounts.key")
	eventually(t, "the API server", func() error {
		certificate, err := os.ReadFile(filepath.Join(c.dir, "apiserver.crt"))
		if err != nil {
			return err
		}
		c.client = &http.Client{Timeout: patience, Transport: &http.Transport{TLSClientConfig: trusting(certificate), ForceAttemptHTTP2: true}}
		return c.do("GET", "/readyz", "", nil)
	})
	c.start(t, "kube-controller-manager", "--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0",
		"--controllers=statefulset,disruption,endpointslice,serviceaccount,pvc-protection")
	for i := 1; i <= 4; i++ {
		check(t, c.do("POST", "/api/v1/nodes", fmt.Sprintf(`{"metadata": {"name": "machine-%d"}}`, i), nil))
	}
	return c
}

func trusting(authority []byte) *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	return &tls.Config{RootCAs: roots}
}

func (c *controlPlane) writeCredentials(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	check(t, err)
	for name, content := range map[string][]byte{
		"accounts.key": pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}),
		"tokens.csv":   []byte(c.token + ",admin,1,system:masters\n"),
		"kubeconfig": fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Config", "current-context": "test",
"clusters": [{"name": "test", "cluster": {"server": %q, "certificate-authority": "apiserver.crt"}}],
"users": [{"name": "test", "user": {"token": %q}}],
"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}`, apiServer, c.token),
	} {
		check(t, os.WriteFile(filepath.Join(c.dir, name), content, 0o600))
	}
}

// command returns a program that knows this control plane and no other.
func (c *controlPlane) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Env = []string{"HOME=" + c.dir, "KUBECONFIG=" + filepath.Join(c.dir, "kubeconfig")}
	return cmd
}

// start runs a program until the test ends.
func (c *controlPlane) start(t *testing.T, name string, args ...string) {
	var log bytes.Buffer
	cmd := c.command(name, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.dir, &log, &log
	check(t, cmd.Start())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := cmd.Wait(); t.Context().Err() == nil {
			t.Errorf("%s has ended: %v\n%s", name, err, &log)
		}
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		<-ended
	})
}

// do sends a request to the API server, and decodes the response unless into is nil.
func (c *controlPlane) do(method, path, body string, into any) error {
	req, err := http.NewRequest(method, apiServer+path, bytes.NewBufferString(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+c.token)
	req.Header.Set("Content-Type", "application/json")
	if method == "PATCH" {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode == http.StatusNotFound:
		return fmt.Errorf("%s %s: %w", method, path, errNotFound)
	case resp.StatusCode >= 300:
		return fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	case into == nil:
		return nil
	}
	return json.Unmarshal(text, into)
}
