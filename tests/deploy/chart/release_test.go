//go:build deploy

package chart

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const password = "a password of the test"

// release is the release "chronik" in a namespace of its own, as its operator sees it.
type release struct {
	*kubelet
	certs string // the directory of chronikctl cert
	notes string // of the last upgrade
}

// newRelease creates a namespace that admits only pods of the security standard "restricted".
func newRelease(t *testing.T, api *controlPlane, namespace, gateway string) *release {
	check(t, api.do("POST", "/api/v1/namespaces", fmt.Sprintf(`{"metadata": {"name": %q, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}`, namespace), nil))
	return &release{kubelet: startKubelet(t, api, newNetwork(t, namespace, gateway)), certs: t.TempDir()}
}

func (r *release) bootstrap() string { return "chronik." + r.network.namespace + ".svc.cluster.local" }

func (r *release) host(id int) string {
	return fmt.Sprintf("chronik-%d.chronik-nodes.%s.svc.cluster.local", id, r.network.namespace)
}

func (r *release) kubectl(args ...string) *exec.Cmd {
	return r.api.command("kubectl", append([]string{"-n", r.network.namespace}, args...)...)
}

// helm returns the command that installs the release, or changes these values of it. A rollout does not pause after a pod.
func (r *release) helm(values string) *exec.Cmd {
	return r.api.command("helm", "upgrade", "--install", "--reuse-values", "-n", r.network.namespace, "chronik", chart,
		"--set", image+",minReadySeconds=0", "--set", values)
}

func (r *release) set(values string) {
	r.t.Helper()
	r.notes = run(r.t, r.helm(values))
}

// awaitRollout waits until all pods are up to date and ready, and no others are left.
func (r *release) awaitRollout() {
	r.t.Helper()
	eventually(r.t, "the rollout", func() error {
		var s struct {
			Metadata struct{ Generation int }
			Spec     struct{ Replicas int }
			Status   struct{ ObservedGeneration, Replicas, UpdatedReplicas, ReadyReplicas int }
		}
		if err := r.api.do("GET", "/apis/apps/v1/namespaces/"+r.network.namespace+"/statefulsets/chronik", "", &s); err != nil {
			return err
		}
		if n := s.Spec.Replicas; s.Status.ObservedGeneration != s.Metadata.Generation || s.Status.Replicas != n || s.Status.UpdatedReplicas != n || s.Status.ReadyReplicas != n {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
}

// ctl returns chronikctl in the first pod, on its admin socket. The notes use the address for clients instead.
func (r *release) ctl(args ...string) *exec.Cmd {
	return r.container("chronik-1").command(nil, "chronikctl", append([]string{"--socket", "/var/lib/chronik/data/admin.sock"}, args...)...)
}

// noted returns the command of the notes that contains these words.
func (r *release) noted(words string) *exec.Cmd {
	r.t.Helper()
	m := regexp.MustCompile(`kubectl -n ` + r.network.namespace + ` exec -it (\S+) -- (.* ` + words + `.*)`).FindStringSubmatch(r.notes)
	if m == nil {
		r.t.Fatalf("the notes have no command with %q:\n%s", words, r.notes)
	}
	args := strings.Fields(m[2])
	return r.container(m[1]).command([]string{"CHRONIK_NEW_PASSWORD=" + password, "CHRONIK_PASSWORD=" + password}, args[0], args[1:]...)
}

// awaitHealth waits until the status of the notes ends with exit code 0.
func (r *release) awaitHealth() {
	r.t.Helper()
	eventually(r.t, "a healthy cluster", func() error {
		_, err := output(r.noted("status"))
		if err != nil {
			r.t.Log(err)
			time.Sleep(2 * time.Second)
		}
		return err
	})
}

func (r *release) cert(args ...string) {
	r.t.Helper()
	run(r.t, exec.Command(testcluster.Tool(r.t, "chronikctl"), slices.Concat([]string{"cert"}, args, []string{"--dir", r.certs})...))
}

// issue creates or renews the certificates of nodes.
func (r *release) issue(ids ...int) {
	r.t.Helper()
	for _, id := range ids {
		r.cert("create-node", "--id", fmt.Sprint(id), "--host", r.bootstrap()+","+r.host(id))
	}
}

// applySecret creates or updates a Secret. Files are NAME, or KEY=NAME, in the directory of the certificates.
func (r *release) applySecret(name string, files ...string) {
	r.t.Helper()
	create := r.kubectl("create", "secret", "generic", name, "--dry-run=client", "-o", "json", "--from-file="+strings.Join(files, ","))
	create.Dir = r.certs
	apply := r.kubectl("apply", "--server-side", "--validate=false", "-f", "-")
	apply.Stdin = strings.NewReader(run(r.t, create))
	run(r.t, apply)
}

// evict asks to stop a pod, as the drain of a machine does.
func (r *release) evict(pod string) error {
	eviction, err := json.Marshal(map[string]any{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": map[string]string{"name": pod}})
	if err != nil {
		return err
	}
	return r.api.do("POST", r.objects+"/pods/"+pod+"/eviction", string(eviction), nil)
}
