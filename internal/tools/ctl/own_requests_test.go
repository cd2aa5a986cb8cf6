package ctl

import (
	"encoding/binary"
	"io"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// newChronikShell is newShell with a cluster that also answers Chronik's own requests. answer runs on the connection's goroutine.
func newChronikShell(t *testing.T, answer func(kmsg.Request) kmsg.Response, opts ...kfake.Opt) (*kfake.Cluster, shell) {
	t.Helper()
	return newShell(t, append(opts, kfake.ListenFn(func(network, address string) (net.Listener, error) {
		l, err := net.Listen(network, address)
		return ownListener{l, answer}, err
	}))...)
}

// ownListener answers Chronik's own requests, and passes all others to the listening broker.
type ownListener struct {
	net.Listener
	answer func(kmsg.Request) kmsg.Response
}

func (l ownListener) Accept() (net.Conn, error) {
	client, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	broker, accepted := net.Pipe()
	go func() {
		defer client.Close()
		defer broker.Close()
		for l.exchange(client, broker) == nil {
		}
	}()
	return accepted, nil
}

// exchange handles one request and its response.
func (l ownListener) exchange(client, broker net.Conn) error {
	frame, err := readFrame(client)
	if err != nil {
		return err
	}
	r := kbin.Reader{Src: frame}
	key, version, correlation := r.Int16(), r.Int16(), r.Int32()
	if !chronikapi.IsKey(key) {
		if err := writeFrame(broker, frame); err != nil {
			return err
		}
		resp, err := readFrame(broker)
		if err == nil && key == int16(kmsg.ApiVersions) {
			resp, err = withOwnKeys(resp, version)
		}
		if err != nil {
			return err
		}
		return writeFrame(client, resp)
	}
	r.NullableString() // the client id
	kmsg.SkipTags(&r)
	req := chronikapi.RequestForKey(key)
	req.SetVersion(version)
	if err := req.ReadFrom(r.Src); err != nil {
		return err
	}
	head := append(kbin.AppendInt32(nil, correlation), 0)
	return writeFrame(client, l.answer(req).AppendTo(head))
}

// withOwnKeys adds Chronik's requests to those that a broker supports.
func withOwnKeys(frame []byte, version int16) ([]byte, error) {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.SetVersion(version)
	if err := resp.ReadFrom(frame[4:]); err != nil {
		return nil, err
	}
	for key := chronikapi.FirstKey; key <= chronikapi.LastKey; key++ {
		k := kmsg.NewApiVersionsResponseApiKey()
		k.ApiKey = key
		resp.ApiKeys = append(resp.ApiKeys, k)
	}
	return resp.AppendTo(frame[:4:4]), nil
}

func readFrame(r io.Reader) ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	_, err := io.ReadFull(r, frame)
	return frame, err
}

func writeFrame(w io.Writer, frame []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	return err
}
