package metaclient

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// scripted are three nodes that answer what a status needs. Node 1 is the controller, and each listens on the port with its id.
type scripted struct {
	// fenced returns the node that is fenced in the metadata of a node, or 0.
	fenced func(at int32) int32
	// justFenced is set if DescribeCluster was answered before the fence.
	justFenced bool
	// info completes the answer of a node, whose connections all work. It may take its time.
	info func(*chronikapi.NodeInfoResponse)
}

func (s *scripted) answer(at int32, key, version int16) kmsg.Response {
	switch key {
	case int16(kmsg.Metadata):
		resp := &kmsg.MetadataResponse{Version: version, ClusterID: kmsg.StringPtr("c"), ControllerID: 1}
		for id := int32(1); id <= 3; id++ {
			if id != s.fenced(at) {
				resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: id, Host: "127.0.0.1", Port: id})
			}
		}
		return resp
	case int16(kmsg.DescribeCluster):
		resp := &kmsg.DescribeClusterResponse{Version: version}
		for id := int32(1); id <= 3; id++ {
			resp.Brokers = append(resp.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: id, Host: "127.0.0.1", Port: id, IsFenced: id == s.fenced(at) && !s.justFenced})
		}
		return resp
	case chronikapi.NodeInfo:
		resp := &chronikapi.NodeInfoResponse{ClusterID: "c", NodeID: at, Leader: 1, FaultFrom: chronikapi.None, Outline: chronikapi.Outline{Present: true}}
		resp.SetVersion(version)
		for id := int32(1); id <= 3; id++ {
			resp.Peers = append(resp.Peers, chronikapi.Peer{NodeID: id, State: chronikapi.PeerConnected})
		}
		s.info(resp)
		return resp
	case int16(kmsg.ApiVersions):
		return &kmsg.ApiVersionsResponse{Version: version, ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: chronikapi.NodeInfo, MaxVersion: 3}}}
	case chronikapi.DescribeOperations:
		return &chronikapi.DescribeOperationsResponse{}
	case chronikapi.DescribeMirrors:
		return &chronikapi.DescribeMirrorsResponse{}
	}
	empty := kmsg.ResponseForKey(key)
	empty.SetVersion(version)
	return empty
}

func (s *scripted) serve(at int32, c net.Conn) {
	defer c.Close()
	be := binary.BigEndian
	for size := make([]byte, 4); ; {
		if _, err := io.ReadFull(c, size); err != nil {
			return
		}
		req := make([]byte, be.Uint32(size))
		if _, err := io.ReadFull(c, req); err != nil {
			return
		}
		resp := s.answer(at, int16(be.Uint16(req)), int16(be.Uint16(req[2:])))
		b := append(make([]byte, 4), req[4:8]...)
		if resp.IsFlexible() && resp.Key() != int16(kmsg.ApiVersions) {
			b = append(b, 0)
		}
		b = resp.AppendTo(b)
		be.PutUint32(b, uint32(len(b)-4))
		if _, err := c.Write(b); err != nil {
			return
		}
	}
}

// status reads the status through node 3.
func (s *scripted) status(t *testing.T, timeout time.Duration) *health.Status {
	t.Helper()
	network := &memory{}
	for id := int32(1); id <= 3; id++ {
		l, _ := network.listen("", "")
		defer l.Close()
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				go s.serve(id, c)
			}
		}()
	}
	c, err := OpenTarget("chronikctl", Target{Bootstrap: []string{"127.0.0.1:3"}, Dial: network.dial})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	status, err := c.Status(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return status
}

func noneFenced(int32) int32 { return 0 }

// The node that the tool connects to does not know that it is fenced.
func TestStatusThroughANodeWithStaleMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := (&scripted{
			fenced: func(at int32) int32 { return map[int32]int32{1: 3, 2: 3}[at] },
			info: func(a *chronikapi.NodeInfoResponse) {
				if a.NodeID != 3 {
					a.ImageOffset, a.Troubles = 10, []chronikapi.Trouble{{Cause: chronikapi.TroubleNoMetadata, NodeID: 3, Peer: 1, Excluded: true}}
				}
			}}).status(t, time.Minute)
		if f := s.Finding(health.NodeFenced, 3); f == nil || f.Cause != chronikapi.TroubleNoMetadata || len(s.Findings) != 1 {
			t.Errorf("%+v", s.Findings)
		}
	})
}

func TestOnlyALinkThatStaysBrokenIsReported(t *testing.T) {
	for lasts, want := range map[time.Duration]health.State{time.Second: health.Healthy, time.Hour: health.Degraded} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			s := (&scripted{fenced: noneFenced, info: func(a *chronikapi.NodeInfoResponse) {
				if a.NodeID == 1 && time.Since(began) < lasts {
					a.Peers[1].State = chronikapi.PeerHalf
				}
			}}).status(t, time.Minute)
			if s.State != want || (s.Finding(health.LinkBroken, 1) != nil) != (want == health.Degraded) {
				t.Errorf("down for %s: %+v", lasts, s.Findings)
			}
		})
	}
}

// Steps after the first answers must not use up the timeout.
func TestStatusWithANodeThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := (&scripted{fenced: noneFenced, info: func(a *chronikapi.NodeInfoResponse) {
			switch a.NodeID {
			case 1:
				a.Peers[1].State, a.Troubles = chronikapi.PeerHalf, []chronikapi.Trouble{{Cause: chronikapi.TroubleDiskHangs, NodeID: 2}}
			case 2:
				<-t.Context().Done()
			}
		}}).status(t, 3*time.Second)
		if s.Finding(health.NodeStalled, 2) == nil {
			t.Errorf("%+v", s.Findings)
		}
	})
}

func TestNodeFencedBetweenTwoAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &scripted{fenced: func(int32) int32 { return 2 }, justFenced: true, info: func(*chronikapi.NodeInfoResponse) {}}
		if status := s.status(t, 10*time.Second); status.Finding(health.NodeFenced, 2) == nil {
			t.Errorf("node 2 is not reported as fenced: %+v", status.Findings)
		}
	})
}
