package group

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// served is a running coordinator with the metadata and settings of a rig.
type served struct {
	*Coordinator
	rig   *rig
	log   *memLog
	image atomic.Pointer[metadata.Image]
}

func serveRig(t *testing.T, r *rig) *served {
	s := &served{rig: r, log: newMemLog(time.Millisecond)}
	s.image.Store(r.im)
	var stop func()
	s.Coordinator, stop = serve(t, Config{Image: s.image.Load, Settings: r.cfg.Settings}, s.log, 1)
	t.Cleanup(stop)
	s.publish(&metadata.Delta{})
	return s
}

// publish passes the rig's metadata to the coordinator.
func (s *served) publish(d *metadata.Delta) { s.Apply(s.image.Swap(s.rig.im), s.rig.im, d) }

func (s *served) send(t *testing.T, c *modern, r *ConsumerHeartbeat) error {
	res, err := s.ConsumerHeartbeat(t.Context(), r)
	if err == nil {
		c.receive(res)
	}
	return err
}

func TestRegexFollowsTopicsAndPermissions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := consumerRig(t)
		r.create("at", uuid.UUID{7})
		s := serveRig(t, r)
		a, regex, hidden, matched := &modern{id: "a"}, "t.?", "", 0
		expect := func(when string, wantMatched int, want ...string) {
			t.Helper()
			for range 4 {
				req := a.request()
				req.Topics, req.Regex = nil, &regex
				req.Access = func() func(string) bool {
					matched++
					return func(topic string) bool { return topic != hidden }
				}
				wantErr(t, when, s.send(t, a, req), nil)
				time.Sleep(time.Second)
				synctest.Wait()
			}
			var got []string
			for id := range a.owned {
				got = append(got, r.im.TopicByID(id).Name)
			}
			if slices.Sort(got); !slices.Equal(got, want) || matched != wantMatched {
				t.Fatalf("%s: topics %v after matching %d times, want %v and %d", when, got, matched, want, wantMatched)
			}
		}
		expect("at first", 1, "t")
		r.im = r.im.WithOffset(r.im.Offset() + 1)
		s.publish(&metadata.Delta{Brokers: []int32{1}})
		expect("another change", 1, "t")
		r.create("t2", idB)
		s.publish(&metadata.Delta{TopicsCreated: []*metadata.Topic{r.im.Topic("t2")}})
		expect("new topic", 2, "t", "t2")
		hidden, r.im = "t", r.im.WithOffset(r.im.Offset()+1)
		s.publish(&metadata.Delta{ACLs: true})
		expect("permission withdrawn", 3, "t2")
		regex = "a.*"
		expect("new expression", 4, "at")
	})
}

// While one expression is being resolved, its group and all others are served.
func TestSlowRegexHoldsUpNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serveRig(t, consumerRig(t))
		stuck, regex := make(chan struct{}), "t"
		defer close(stuck)
		slow, quick := &modern{id: "slow"}, &modern{id: "quick"}
		for range 2 * maxResolutions {
			req := slow.request()
			req.Topics, req.Regex, req.Access = nil, &regex, func() func(string) bool {
				<-stuck
				return func(string) bool { return true }
			}
			wantErr(t, "slow", s.send(t, slow, req), nil)
			synctest.Wait()
		}
		for range 2 {
			req := quick.request()
			req.Group, req.Topics, req.Regex = "h", nil, &regex
			wantErr(t, "quick", s.send(t, quick, req), nil)
			time.Sleep(time.Second)
		}
		if len(slow.owned) != 0 || len(quick.owned[idA]) != 2 {
			t.Fatalf("slow has %v, quick has %v", slow.owned, quick.owned)
		}
	})
}

func TestRegexSize(t *testing.T) {
	for regex, want := range map[string]error{
		strings.Repeat("[a-z]{1,249}", 30):   nil,
		strings.Repeat("[a-z]{1000}", 21):    consumer.ErrInvalidRegex,
		"(abcdefghijklmnopqrstuvwxyz){1000}": consumer.ErrInvalidRegex,
		strings.Repeat("topic|", 1300):       nil,
	} {
		if err := checkRegexSize(regex); (err == nil) != (want == nil) {
			t.Errorf("%.30s: %v, want %v", regex, err, want)
		}
	}
}

func TestConsumerProtocolNeedsVersionAndSetting(t *testing.T) {
	for _, prepare := range []func(*testing.T) *rig{
		func(t *testing.T) *rig { return trashRig(t, metadata.ConsumerGroupVersion-1) },
		func(t *testing.T) *rig {
			r := consumerRig(t)
			r.configure(func(s *config.ConsumerGroup) { s.Enabled = false })
			return r
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, a := serveRig(t, prepare(t)), &modern{id: "a"}
			wantErr(t, "heartbeat", s.send(t, a, a.request()), ErrProtocolDisabled)
			_, err := s.DescribeConsumer(t.Context(), "g")
			wantErr(t, "describe", err, ErrProtocolDisabled)
			if _, end := s.log.bounds(0); end != 0 {
				t.Fatalf("%d records were stored", end)
			}
		})
	}
}

// A coordinator that may have a successor sends neither assignments nor refusals (R18).
func TestConsumerGroupOnACoordinatorThatIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, a := serveRig(t, consumerRig(t)), &modern{id: "a"}
		wantErr(t, "join", s.send(t, a, a.request()), nil)
		if c := s.Census()[KindConsumer]; c.Groups["Stable"] != 1 || len(c.Groups) != 4 || c.Members != 1 || c.Rebalances != 1 {
			t.Errorf("census %+v", c)
		}
		s.log.mu.Lock()
		s.log.cutOff = true
		s.log.mu.Unlock()
		wantErr(t, "heartbeat without news", s.send(t, a, a.request()), nil)
		reconnected := a.request()
		reconnected.Connection++
		for what, r := range map[string]*ConsumerHeartbeat{"assignment": reconnected, "unknown member": (&modern{id: "b", epoch: 1}).request()} {
			wantErr(t, what, s.send(t, a, r), statelog.ErrNotCoordinator)
		}
		_, err := s.DescribeConsumer(t.Context(), "g")
		wantErr(t, "describe", err, statelog.ErrNotCoordinator)
	})
}
