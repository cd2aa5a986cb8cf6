//go:build deploy

package chart

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const syncEvery = time.Second

// programs are what the image has on its PATH.
var programs = []string{"chronik-server", "chronikctl"}

// kubelet runs the pods of a namespace. A process that ends by itself, stops uncleanly or fails its liveness probe fails the test.
type kubelet struct {
	t            *testing.T
	api          *controlPlane
	network      *network
	objects, dir string
	workers      sync.WaitGroup

	mu      sync.Mutex
	hosts   string
	running map[string]*container // by the name of the pod
	starts  int
	power   context.Context // ends when the machines lose power
	cut     context.CancelFunc
}

func startKubelet(t *testing.T, api *controlPlane, n *network) *kubelet {
	k := &kubelet{t: t, api: api, network: n, objects: "/api/v1/namespaces/" + n.namespace, dir: t.TempDir(), running: map[string]*container{}}
	k.power, k.cut = context.WithCancel(t.Context())
	for _, name := range programs {
		run(t, exec.Command("install", testcluster.Tool(t, name), k.dir))
	}
	k.workers.Go(k.watch)
	t.Cleanup(func() {
		k.workers.Wait()
		if t.Failed() {
			tails, _ := exec.Command("sh", "-c", `tail -n 40 "$0"/*.log`, k.dir).CombinedOutput() // an error is in the output
			t.Logf("%s", tails)
		}
	})
	return k
}

// report fails the test in the background if there is an error, and reports whether there was none.
func (k *kubelet) report(err error) bool {
	if err != nil && k.t.Context().Err() == nil {
		k.t.Error(err)
	}
	return err == nil
}

// watch starts new pods and keeps DNS current.
func (k *kubelet) watch() {
	known := map[string]bool{}
	for ; k.t.Context().Err() == nil; time.Sleep(syncEvery) {
		var pods struct{ Items []podObject }
		var endpoints struct{ Items []endpointSlice }
		if !k.report(errors.Join(k.api.do("GET", k.objects+"/pods", "", &pods),
			k.api.do("GET", "/apis/discovery.k8s.io/v1/namespaces/"+k.network.namespace+"/endpointslices", "", &endpoints))) {
			return
		}
		hosts := k.network.publish(endpoints.Items)
		k.mu.Lock()
		k.hosts = hosts
		k.mu.Unlock()
		for _, p := range pods.Items {
			if !known[p.Metadata.UID] {
				known[p.Metadata.UID] = true
				k.workers.Go(func() { k.report(k.runPod(p)) })
			}
		}
	}
}

// runPod schedules a pod, and runs it until it is deleted.
func (k *kubelet) runPod(p podObject) error {
	path := k.objects + "/pods/" + p.Metadata.Name
	index := p.Metadata.Labels["apps.kubernetes.io/pod-index"]
	binding := fmt.Sprintf(`{"metadata": {"name": %q}, "target": {"name": "machine-%s"}}`, p.Metadata.Name, index)
	zone := fmt.Sprintf(`{"metadata": {"labels": {"topology.kubernetes.io/zone": "zone-%s"}}}`, index) // as Kubernetes does from 1.35 on
	if err := errors.Join(k.api.do("POST", path+"/binding", binding, nil), k.api.do("PATCH", path, zone, &p)); err != nil {
		return err
	}
	c := container{containerSpec: p.Spec.Containers[0], pod: p, api: k.api, objects: k.objects, root: filepath.Join(k.dir, p.Metadata.UID)}
	if err := errors.Join(c.create(k.dir), c.attachDisk(k.dir)); err != nil {
		return err
	}
	for deleted := false; !deleted && k.t.Context().Err() == nil; {
		var err error
		if c.link, err = k.network.attach(p.Metadata.Name); err != nil {
			return err
		}
		deleted, err = k.runContainer(c)
		if err := errors.Join(err, k.network.detach(c.link)); err != nil {
			return fmt.Errorf("pod %s: %w", p.Metadata.Name, err)
		}
	}
	return k.api.do("DELETE", path, `{"gracePeriodSeconds": 0}`, nil)
}

// runContainer runs the process until the pod is deleted or the power is cut.
func (k *kubelet) runContainer(c container) (deleted bool, err error) {
	name := c.pod.Metadata.Name
	log, err := os.OpenFile(filepath.Join(k.dir, name+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return false, err
	}
	defer log.Close()
	cmd := c.command(nil, c.Command[0], append(c.Command[1:], c.Args...)...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := errors.Join(k.refresh(&c), k.setStatus(&c, false)); err != nil {
		return false, err
	}
	if err := cmd.Start(); err != nil {
		return false, err
	}
	k.mu.Lock()
	k.running[name] = &c
	k.starts++
	alive, ended := context.WithCancel(k.power)
	k.mu.Unlock()
	exit := make(chan error, 1)
	go func() { exit <- cmd.Wait(); ended() }()
	if deleted, err = k.supervise(alive, &c); deleted {
		_ = cmd.Process.Signal(syscall.SIGTERM) // exit tells if it had ended
		defer time.AfterFunc(time.Duration(c.pod.Spec.TerminationGracePeriodSeconds)*time.Second, func() { _ = cmd.Process.Kill() }).Stop()
		return true, <-exit
	}
	if errors.Is(cmd.Process.Kill(), os.ErrProcessDone) {
		return false, fmt.Errorf("the process has ended by itself: %v", <-exit)
	}
	<-exit
	return false, err
}

// supervise runs the probes and updates the volumes until ctx ends or the pod is being deleted.
func (k *kubelet) supervise(ctx context.Context, c *container) (deleted bool, err error) {
	readiness, liveness := prober{probeSpec: c.ReadinessProbe}, prober{probeSpec: c.LivenessProbe, passing: true}
	for ; ctx.Err() == nil; time.Sleep(syncEvery) {
		var p podObject
		if err := errors.Join(k.api.do("GET", k.objects+"/pods/"+c.pod.Metadata.Name, "", &p), k.refresh(c)); err != nil {
			return false, err
		}
		if p.Metadata.DeletionTimestamp != "" {
			return true, nil
		}
		if readiness.changes(c) {
			if err := k.setStatus(c, readiness.passing); err != nil {
				return false, err
			}
		}
		if liveness.changes(c) {
			return false, errors.New("the liveness probe fails")
		}
	}
	return false, nil
}

func (k *kubelet) refresh(c *container) error {
	k.mu.Lock()
	hosts := k.hosts
	k.mu.Unlock()
	return c.refresh(hosts)
}

func (k *kubelet) setStatus(c *container, ready bool) error {
	status := fmt.Sprintf(`{"status": {"phase": "Running", "podIP": %q, "podIPs": [{"ip": %[1]q}], "conditions": [{"type": "Ready", "status": %q, "lastTransitionTime": %q}]}}`,
		c.link.address, map[bool]string{true: "True", false: "False"}[ready], time.Now().UTC().Format(time.RFC3339))
	return k.api.do("PATCH", k.objects+"/pods/"+c.pod.Metadata.Name+"/status", status, nil)
}

// cutPower kills all processes. Their pods start again with new addresses.
func (k *kubelet) cutPower() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.cut()
	k.power, k.cut = context.WithCancel(k.t.Context())
}

// started returns how many processes have been started.
func (k *kubelet) started() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.starts
}

// container returns the latest container of a pod. It waits for the first one.
func (k *kubelet) container(pod string) (c *container) {
	k.t.Helper()
	eventually(k.t, pod, func() error {
		k.mu.Lock()
		defer k.mu.Unlock()
		if c = k.running[pod]; c == nil {
			return errNotFound
		}
		return nil
	})
	return c
}

// prober has the state of a probe.
type prober struct {
	probeSpec
	passing  bool
	failures int
	next     time.Time
}

// changes runs the probe if it is due, and reports whether its result has changed.
func (p *prober) changes(c *container) bool {
	if time.Now().Before(p.next) {
		return false
	}
	before := p.passing
	p.next = time.Now().Add(time.Duration(p.PeriodSeconds) * time.Second)
	if status, _ := c.get(p.probeSpec); status == http.StatusOK {
		p.passing, p.failures = true, 0
	} else if p.failures++; p.failures >= p.FailureThreshold {
		p.passing = false
	}
	return p.passing != before
}

// get sends the request of a probe, and returns the status and the body, or 0 and the error.
func (c *container) get(p probeSpec) (int, string) {
	address := ""
	for _, port := range c.Ports {
		if port.Name == p.HTTPGet.Port {
			address = net.JoinHostPort(c.link.address.String(), strconv.Itoa(port.ContainerPort))
		}
	}
	client := http.Client{Timeout: time.Duration(p.TimeoutSeconds) * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + address + p.HTTPGet.Path)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(body)
}
