package security

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/testkit/poll"
)

// ask sends a request in the version that it has and returns the response. Unlike a client library, it never retries.
func ask(nc net.Conn, req kmsg.Request) (kmsg.Response, error) {
	if err := nc.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return nil, err
	}
	if _, err := nc.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, req, 1)); err != nil {
		return nil, err
	}
	var head [8]byte // size and correlation ID
	if _, err := io.ReadFull(nc, head[:]); err != nil {
		return nil, err
	}
	body := make([]byte, binary.BigEndian.Uint32(head[:])-4)
	if _, err := io.ReadFull(nc, body); err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	if resp.IsFlexible() && req.Key() != int16(kmsg.ApiVersions) {
		body = body[1:] // the header's tags
	}
	return resp, resp.ReadFrom(body)
}

// awaitApplied waits until the nodes with these data directories have applied all metadata that any of them has now. The response to a
// change waits only briefly for slow nodes.
func awaitApplied(t *testing.T, dirs ...string) {
	t.Helper()
	offset := func(nc net.Conn) int64 {
		req := chronikapi.NewNodeInfoRequest()
		req.SetVersion(req.MaxVersion())
		resp, err := ask(nc, req)
		must(t, err)
		info := resp.(*chronikapi.NodeInfoResponse)
		must(t, kerr.ErrorForCode(info.ErrorCode))
		return info.ImageOffset
	}
	var conns []net.Conn
	var newest int64
	for _, dir := range dirs {
		nc := dial(t, "unix", dir+"/admin.sock")
		_, err := ask(nc, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: chronikapi.ClientPrefix, ClientSoftwareVersion: "1"})
		must(t, err)
		conns, newest = append(conns, nc), max(newest, offset(nc))
	}
	for i, nc := range conns {
		poll.True(t, 30*time.Second, fmt.Sprintf("offset %d in %s", newest, dirs[i]), func() bool { return offset(nc) >= newest })
	}
}

// logIn authenticates a connection.
func logIn(ctx context.Context, nc net.Conn, m sasl.Mechanism) error {
	if _, err := ask(nc, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: m.Name()}); err != nil {
		return err
	}
	session, message, err := m.Authenticate(ctx, "")
	for done := false; !done && err == nil; {
		var r kmsg.Response
		if r, err = ask(nc, &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: message}); err == nil {
			resp := r.(*kmsg.SASLAuthenticateResponse)
			done, message, err = session.Challenge(resp.SASLAuthBytes)
			err = errors.Join(kerr.ErrorForCode(resp.ErrorCode), err)
		}
	}
	return err
}
