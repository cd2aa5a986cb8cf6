package ctl

import (
	"net"
	"testing"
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
