package ctl

import (
	"fmt"
	"net"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// The kernel still accepts connections for a frozen node, but nothing answers on them.
func TestFrozenBootstrapNodeIsSkipped(t *testing.T) {
	_, sh := newShell(t)
	for range 9 { // the client library picks an address at random
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		sh.addrs = append(sh.addrs, l.Addr().String())
	}
	if r := sh.run(t, "txn", "list", "--hanging"); r.code != 0 {
		t.Errorf("%+v", r)
	}
}

// A node that was removed often stays in the list of bootstrap addresses.
func TestStoppedBootstrapNodeIsSkipped(t *testing.T) {
	_, sh := newShell(t)
	for n := range 9 {
		sh.addrs = append(sh.addrs, fmt.Sprint("127.0.0.1:", n+1))
	}
	for range 5 {
		if r := sh.run(t, "group", "describe", "g"); r.code == cli.ExitUnreachable {
			t.Fatalf("%+v", r)
		}
	}
}
