//go:build deploy

package chart

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestClusters(t *testing.T) {
	api := startControlPlane(t)
	for _, c := range []struct {
		namespace, network string
		life               func(*release)
	}{{"secure", "10.77.1.1/24", secureCluster}, {"open", "fd00:77::1/64", openCluster}, {"growing", "10.77.3.1/24", growingCluster}} {
		t.Run(c.namespace, func(t *testing.T) {
			t.Parallel()
			c.life(newRelease(t, api, c.namespace, c.network))
		})
	}
}

// secureCluster follows the guide: three nodes with their certificates in one Secret, and the first user in another.
func secureCluster(r *release) {
	files := []string{"ca.crt", "node1.crt", "node1.key", "node2.crt", "node2.key", "node3.crt", "node3.key"}
	r.cert("create-ca")
	r.issue(1, 2, 3)
	r.applySecret("chronik-tls", files...)
	run(r.t, r.kubectl("create", "secret", "generic", "chronik-admin", "--from-literal=password="+password))
	r.set("tls.secretName=chronik-tls,firstUser.secretName=chronik-admin,external.address=$(POD_NAME).example.com:9094")
	r.awaitRollout()
	r.awaitHealth()
	run(r.t, r.kubectl("delete", "secret", "chronik-admin"))
	run(r.t, r.kubectl("get", "service", "chronik-3-ext"))
	l := startLoad(r, r.asAdmin()...)
	id := l.metadata().Cluster
	l.during("a rolling restart", func() {
		restarts(r, 3, func() { r.set("clusterId=" + id) })
	})
	l.during("the renewal of a certificate", func() {
		r.issue(2, 4)
		r.applySecret("chronik-tls", append(files, "node4.crt", "node4.key")...)
		restarts(r, 0, func() { awaitCertificate(r, 2) })
	})
	l.during("adding a node", func() {
		restarts(r, 1, func() {
			r.set("replicas=4")
			run(r.t, r.noted("add-node 4"))
		})
	})
	if m := l.metadata(); len(m.Brokers) != 4 {
		r.t.Errorf("brokers: %+v", m.Brokers)
	}
	l.during("removing a node", func() {
		refused(r.t, r.helm("founders=5,replicas=5"), "founders must stay 3")
		refused(r.t, r.helm("replicas=3"), "remove-node 4")
		run(r.t, r.ctl("cluster", "remove-node", "4", "--yes", "--wait"))
		restarts(r, 0, func() { r.set("replicas=3,removedNodes={4}") })
	})
	r.awaitHealth()
	l.during("a power cut", func() { restarts(r, 3, r.cutPower) })
	r.awaitHealth()
	l.finish()
	checkHTTP(r)
}

// openCluster has three nodes without TLS on IPv6, with racks from the values.
func openCluster(r *release) {
	r.set("insecure=true,racks.byNode={a,b,c}")
	for _, service := range []string{"chronik", "chronik-nodes"} { // IPv6 is the second family of the control plane
		check(r.t, r.api.do("PATCH", r.objects+"/services/"+service, `{"spec": {"ipFamilyPolicy": "RequireDualStack"}}`, nil))
	}
	r.awaitRollout()
	l := startLoad(r, kgo.Dialer(r.network.dial))
	checkRacks(l, "a", "b", "c")
	l.during("a rolling restart", func() {
		restarts(r, 3, func() { r.set(`racks.byNode={x,y,z "3"}`) })
	})
	checkRacks(l, "x", "y", `z "3"`)
	l.during("a drain of two machines", func() {
		restarts(r, 1, func() {
			eventually(r.t, "the first eviction", func() error { return r.evict("chronik-3") })
			if err := r.evict("chronik-2"); err == nil || !strings.Contains(err.Error(), "disruption budget") {
				r.t.Fatalf("second eviction: %v", err)
			}
		})
	})
	l.during("a stop of all pods", func() {
		restarts(r, 0, func() { r.set("replicas=0") })
		restarts(r, 3, func() { r.set("replicas=3") })
	})
	l.during("the replacement of a volume", func() {
		restarts(r, 1, func() {
			run(r.t, r.kubectl("delete", "pvc", "data-chronik-2", "--wait=false"))
			run(r.t, r.kubectl("delete", "pod", "chronik-2"))
			run(r.t, r.ctl("cluster", "replace-disk", "2", "--yes", "--wait"))
		})
	})
	r.awaitHealth()
	l.finish()
}

// growingCluster begins with one node. Each node has its own Secret, and its rack from the zone of its machine.
func growingCluster(r *release) {
	r.cert("create-ca")
	r.applySecret("trust", "ca.crt")
	issue := func(id int) {
		r.issue(id)
		r.applySecret(fmt.Sprint("node", id), fmt.Sprintf("tls.crt=node%d.crt", id), fmt.Sprintf("tls.key=node%d.key", id))
	}
	issue(1)
	r.set("founders=1,replicas=1,tls.secretName=trust,tls.nodeSecrets={node1,node2,node3},racks.podLabel=topology.kubernetes.io/zone")
	r.awaitRollout()
	run(r.t, r.noted("user create"))
	l := startLoad(r, r.asAdmin()...)
	l.during("adding two nodes", func() {
		issue(2)
		issue(3)
		restarts(r, 2, func() {
			r.set("replicas=3")
			run(r.t, r.noted("add-node 2"))
			run(r.t, r.noted("add-node 3"))
		})
	})
	checkRacks(l, "zone-1", "zone-2", "zone-3")
	run(r.t, r.ctl("topic", "alter", topic, "-r", "3", "--yes"))
	run(r.t, r.ctl("config", "set", "cluster", "min.insync.replicas=2", "--yes"))
	r.awaitHealth()
	l.during("a rolling restart", func() {
		restarts(r, 3, func() { run(r.t, r.kubectl("rollout", "restart", "statefulset/chronik")) })
	})
	r.awaitHealth()
	l.finish()
}

// restarts makes a change that must start n processes, and waits until all pods are ready.
func restarts(r *release, n int, change func()) {
	r.t.Helper()
	before := r.started()
	change()
	all := func() error {
		if got := r.started() - before; got != n {
			return fmt.Errorf("%d processes have started, want %d", got, n)
		}
		return nil
	}
	eventually(r.t, "the pods", all)
	r.awaitRollout()
	check(r.t, all())
}

// checkHTTP checks that the probes are those for a rolling restart, and that other pods get metrics but no profiles.
func checkHTTP(r *release) {
	c := r.container("chronik-1")
	if c.ReadinessProbe.HTTPGet.Path != "/syncz" || c.LivenessProbe.HTTPGet.Path != "/healthz" {
		r.t.Errorf("readiness %+v, liveness %+v", c.ReadinessProbe, c.LivenessProbe)
	}
	for path, want := range map[string]int{"/metrics": http.StatusOK, "/debug/pprof/": http.StatusNotFound} {
		request := c.LivenessProbe
		request.HTTPGet.Path = path
		if status, body := c.get(request); status != want {
			r.t.Errorf("%s: status %d, want %d: %.100s", path, status, want, body)
		}
	}
}

func checkRacks(l *load, want ...string) {
	l.t.Helper()
	eventually(l.t, "the racks", func() error {
		var got []string
		for _, b := range l.metadata().Brokers {
			if b.Rack != nil {
				got = append(got, *b.Rack)
			}
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// awaitCertificate waits until a node shows the certificate that was last issued for it.
func awaitCertificate(r *release, id int) {
	r.t.Helper()
	file := filepath.Join(r.certs, fmt.Sprint("node", id))
	want, err := tls.LoadX509KeyPair(file+".crt", file+".key")
	check(r.t, err)
	eventually(r.t, "the new certificate", func() error {
		conn, err := r.dialTLS(r.t.Context(), "tcp", r.host(id)+":9092")
		if err != nil {
			return err
		}
		defer conn.Close()
		if err := conn.(*tls.Conn).Handshake(); err != nil {
			return err
		}
		if !bytes.Equal(conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Raw, want.Certificate[0]) {
			return errors.New("the node shows another one")
		}
		return nil
	})
}
