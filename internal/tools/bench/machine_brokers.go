package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"time"
)

// This file finds the processes of the brokers that run on the client's machine, so that they do not count as other load.

// watchMachine begins to measure what disturbs the run. The function that it returns ends that.
func (r *run) watchMachine(ctx context.Context) func() *Machine {
	proc := os.DirFS("/proc")
	ports, err := r.localPorts(ctx)
	var own []int
	if err == nil {
		own, err = listeners(proc, ports)
	}
	before := sampleMachine(proc, time.Now())
	return func() *Machine {
		return disturbance(before, sampleMachine(proc, time.Now()), append(own, os.Getpid()), err)
	}
}

// localPorts returns the ports of the brokers whose address is one of this machine.
func (r *run) localPorts(ctx context.Context) (ports []int32, err error) {
	if len(r.brokers) == 0 {
		return nil, errors.New("the brokers are not known")
	}
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return nil, errors.New("the addresses of this machine are not known")
	}
	local := func(ip net.IP) bool {
		return ip.IsLoopback() || slices.ContainsFunc(addresses, func(a net.Addr) bool { n, ok := a.(*net.IPNet); return ok && n.IP.Equal(ip) })
	}
	ctx, cancel := r.app.WithTimeout(ctx)
	defer cancel()
	for _, b := range r.brokers {
		ips, err := net.DefaultResolver.LookupIP(ctx, "ip", b.Host)
		if err != nil {
			return nil, fmt.Errorf("the address of broker %d is not known", b.NodeID)
		}
		if slices.ContainsFunc(ips, local) {
			ports = append(ports, b.Port)
		}
	}
	return ports, nil
}

// listeners returns the processes that listen on TCP ports. It fails if it finds none for a port.
func listeners(proc fs.FS, ports []int32) (pids []int, err error) {
	sockets := listeningSockets(proc, ports)
	missing := slices.Clone(ports)
	for _, pid := range slices.Backward(processIDs(proc)) {
		if len(missing) == 0 {
			break
		}
		files, _ := fs.ReadDir(proc, fmt.Sprintf("%d/fd", pid)) // those of other users cannot be read
		for _, f := range files {
			target, _ := fs.ReadLink(proc, fmt.Sprintf("%d/fd/%s", pid, f.Name()))
			port, ok := sockets[target]
			if !ok {
				continue
			}
			if name, _ := fs.ReadFile(proc, fmt.Sprintf("%d/comm", pid)); string(name) == "docker-proxy\n" {
				return nil, fmt.Errorf("the broker on port %d is behind a proxy", port)
			}
			pids, missing = append(pids, pid), slices.DeleteFunc(missing, func(p int32) bool { return p == port })
		}
	}
	if len(missing) > 0 {
		return nil, fmt.Errorf("the process of the broker on port %d is not visible", missing[0])
	}
	return pids, nil
}

// listeningSockets returns the sockets that listen on the ports, by their names in /proc/PID/fd.
func listeningSockets(proc fs.FS, ports []int32) map[string]int32 {
	const listening = "0A"
	sockets := map[string]int32{}
	for _, table := range []string{"net/tcp", "net/tcp6"} {
		text, _ := fs.ReadFile(proc, table) // listeners reports the ports that are missing
		for line := range strings.Lines(string(text)) {
			f := strings.Fields(line)
			if len(f) < 10 || f[3] != listening {
				continue
			}
			for _, port := range ports {
				if strings.HasSuffix(f[1], fmt.Sprintf(":%04X", port)) {
					sockets["socket:["+f[9]+"]"] = port
				}
			}
		}
	}
	return sockets
}
