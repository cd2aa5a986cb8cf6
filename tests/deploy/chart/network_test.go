//go:build deploy

package chart

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"
)

// network connects the pods of a namespace and the test through a bridge, and has their DNS records. It is safe for concurrent use.
type network struct {
	namespace string
	gateway   netip.Prefix

	mu      sync.Mutex
	used    map[netip.Addr]bool
	last    map[string]netip.Addr // by pod
	links   int
	records map[string][]string
}

// link is the network namespace of a pod.
type link struct {
	name    string
	address netip.Addr
}

func newNetwork(t *testing.T, namespace, gateway string) *network {
	n := &network{namespace: namespace, gateway: netip.MustParsePrefix(gateway), used: map[netip.Addr]bool{}, last: map[string]netip.Addr{}}
	check(t, ip("link add "+namespace+" address 02:00:00:00:00:01 up type bridge", "address add "+gateway+" dev "+namespace+n.atOnce()))
	return n
}

// atOnce returns the option that makes a new address usable without a delay.
func (n *network) atOnce() string {
	if n.gateway.Addr().Is6() {
		return " nodad"
	}
	return ""
}

func ip(commands ...string) error {
	for _, c := range commands {
		if _, err := output(exec.Command("ip", strings.Fields(c)...)); err != nil {
			return err
		}
	}
	return nil
}

// attach gives a pod the lowest free address that is not its previous one. That is often the previous address of another pod.
func (n *network) attach(pod string) (link, error) {
	n.mu.Lock()
	address := n.gateway.Addr().Next()
	for n.used[address] || address == n.last[pod] {
		address = address.Next()
	}
	n.used[address], n.last[pod] = true, address
	n.links++
	l := link{fmt.Sprint(n.namespace, n.links), address}
	n.mu.Unlock()
	// The hardware address follows from the IP address, so that the caches of the neighbours stay right.
	return l, ip("netns add "+l.name,
		fmt.Sprintf("link add %s master %s up type veth peer name eth0 address 02:00:00:00:00:%02x netns %[1]s", l.name, n.namespace, address.As16()[15]),
		fmt.Sprintf("-n %s address add %s/%d dev eth0%s", l.name, address, n.gateway.Bits(), n.atOnce()),
		"-n "+l.name+" link set lo up", "-n "+l.name+" link set eth0 up")
}

func (n *network) detach(l link) error {
	err := ip("link delete "+l.name, "netns delete "+l.name)
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.used, l.address)
	return err
}

// publish makes DNS records of the ready endpoints, as the DNS of Kubernetes does, and returns them as a hosts file.
func (n *network) publish(slices []endpointSlice) string {
	records, hosts := map[string][]string{}, "127.0.0.1 localhost\n"
	for _, s := range slices {
		service := s.Metadata.Labels["kubernetes.io/service-name"] + "." + n.namespace + ".svc.cluster.local"
		for _, e := range s.Endpoints {
			if !e.Conditions.Ready {
				continue
			}
			records[service] = append(records[service], e.Addresses...)
			if e.Hostname != "" {
				records[e.Hostname+"."+service] = e.Addresses
				hosts += e.Addresses[0] + " " + e.Hostname + "." + service + "\n"
			}
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.records = records
	return hosts
}

// dial connects to a pod, or to any ready pod of a Service.
func (n *network) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	found := n.records[host]
	n.mu.Unlock()
	if len(found) == 0 {
		return nil, &net.OpError{Op: "dial", Net: network, Err: &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}}
	}
	dialer := net.Dialer{Timeout: 2 * time.Second}
	return dialer.DialContext(ctx, network, net.JoinHostPort(found[rand.N(len(found))], port))
}
