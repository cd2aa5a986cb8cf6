package rendezvous

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zookeeper/zk"
)

type znode struct {
	data    []byte
	version int32
	owner   *fakeSession
}

// world is a ZooKeeper in memory, and its brokers. mu protects everything.
type world struct {
	t       *testing.T
	mu      sync.Mutex
	random  *rand.Rand
	nodes   map[string]*znode
	epoch   int           // of ZooKeeper; sessions of an earlier one fail
	dialErr error         // of every connection
	loss    float64       // of requests, and again of answers
	latency time.Duration // at most, of each
	brokers []*broker
	log     strings.Builder
}

func (w *world) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.log.Write(p)
}

func (w *world) with(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) emptyZooKeeper() {
	w.with(func() { w.nodes, w.epoch = map[string]*znode{"/": {}}, w.epoch+1 })
}

type fakeSession struct {
	w      *world
	ctx    context.Context // ends when the process is killed
	epoch  int
	broken bool
}

func (s *fakeSession) do(apply func() error) (err error) {
	travel := func() {
		var d time.Duration
		s.w.with(func() { d = time.Duration(s.w.random.Int64N(int64(s.w.latency))) })
		time.Sleep(d)
		s.w.with(func() {
			s.broken = s.broken || s.ctx.Err() != nil || s.epoch != s.w.epoch || s.w.dialErr != nil || s.w.random.Float64() < s.w.loss
		})
	}
	if travel(); !s.broken {
		s.w.with(func() { err = apply() })
	}
	if travel(); s.broken {
		return zk.ErrConnectionClosed
	}
	return err
}

// at applies a request to a node that must exist.
func (s *fakeSession) at(name string, apply func(*znode) error) error {
	return s.do(func() error {
		if s.w.nodes[name] == nil {
			return zk.ErrNoNode
		}
		return apply(s.w.nodes[name])
	})
}

func (s *fakeSession) Children(name string) (names []string, _ *zk.Stat, err error) {
	err = s.at(name, func(*znode) error {
		for _, p := range slices.Sorted(maps.Keys(s.w.nodes)) {
			if path.Dir(p) == name {
				names = append(names, path.Base(p))
			}
		}
		return nil
	})
	return names, nil, err
}

func (s *fakeSession) Get(name string) (data []byte, stat *zk.Stat, err error) {
	err = s.at(name, func(n *znode) error { data, stat = n.data, &zk.Stat{Version: n.version}; return nil })
	return data, stat, err
}

func (s *fakeSession) Create(name string, data []byte, flags int32, _ []zk.ACL) (string, error) {
	return name, s.at(path.Dir(name), func(*znode) error {
		if s.w.nodes[name] != nil {
			return zk.ErrNodeExists
		}
		if s.w.nodes[name] = (&znode{data: data}); flags == zk.FlagEphemeral {
			s.w.nodes[name].owner = s
		}
		return nil
	})
}

func (s *fakeSession) Set(name string, data []byte, version int32) (*zk.Stat, error) {
	return nil, s.at(name, func(n *znode) error {
		if version != -1 && version != n.version {
			return zk.ErrBadVersion
		}
		n.data, n.version = data, n.version+1
		return nil
	})
}

func (s *fakeSession) Close() {
	var after time.Duration
	if s.broken || s.ctx.Err() != nil {
		after = sessionTimeout
	}
	time.AfterFunc(after, func() {
		s.w.with(func() { maps.DeleteFunc(s.w.nodes, func(_ string, n *znode) bool { return n.owner == s }) })
	})
}

// broker is a container. Founders is its volume.
type broker struct {
	Broker
	crashes int // times that it ends between meeting and storing
	err     error
	took    time.Duration
	kill    func()
}

func simulate(t *testing.T, seed uint64, story func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, random: rand.New(rand.NewPCG(seed, 0)), latency: time.Millisecond}
		w.emptyZooKeeper()
		defer func() {
			for _, b := range w.brokers {
				b.kill()
			}
			time.Sleep(2 * sessionTimeout)
		}()
		story(w)
	})
}

// add starts an empty broker after a delay.
func (w *world) add(id int32, after time.Duration, options ...func(*broker)) *broker {
	name := fmt.Sprint("k", len(w.brokers))
	b := &broker{Broker: Broker{Connect: "zk:2181", Member: Member{ID: id, Address: name + ":9092", Hostname: name}}}
	for _, o := range options {
		o(b)
	}
	w.brokers = append(w.brokers, b)
	w.start(b, after)
	return b
}

func (w *world) start(b *broker, after time.Duration) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	b.err, b.kill = nil, func() { cancel(); <-done }
	go func() {
		defer close(done)
		for time.Sleep(after); ; b.crashes-- {
			m := New(b.Broker, slog.New(slog.NewTextHandler(w, nil)))
			m.dial = func(ctx context.Context, _ string) (session, error) {
				w.mu.Lock()
				defer w.mu.Unlock()
				if w.dialErr != nil {
					return nil, w.dialErr
				}
				return &fakeSession{w: w, ctx: ctx, epoch: w.epoch}, nil
			}
			founders, err := b.Founders, error(nil)
			if founders == nil {
				founders, err = m.Meet(ctx)
			}
			if err == nil && b.crashes > 0 {
				m.Close()
				continue
			}
			w.with(func() { b.Founders, b.err, b.took = founders, err, time.Since(m.began) })
			if err == nil {
				m.Announce(ctx, founders)
			}
			m.Close()
			return
		}
	}()
}

// recreate replaces a container by an empty one.
func (w *world) recreate(b *broker, after time.Duration, newHost bool) {
	b.kill()
	if b.Founders = nil; newHost {
		b.Hostname += "x"
		b.Address = b.Hostname + ":9092"
	}
	w.start(b, after)
}

// outcome waits until every broker has decided. It returns the size of each one's cluster, or 0 for a refusal, and the number of
// clusters. Brokers are in the same cluster if they have the same founders and different ids.
func (w *world) outcome() (sizes string, clusters int) {
	for undecided, began := true, time.Now(); undecided && time.Since(began) < 10*giveUpAfter; {
		time.Sleep(2 * time.Second)
		w.with(func() {
			undecided = slices.ContainsFunc(w.brokers, func(b *broker) bool { return b.Founders == nil && b.err == nil })
		})
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	members, copies := map[string]int{}, map[string]int{}
	for _, b := range w.brokers {
		if sizes += fmt.Sprint(len(b.Founders)); b.Founders == nil {
			if !errors.Is(b.err, ErrRefused) {
				w.t.Errorf("broker %d neither starts nor is refused: %v", b.ID, b.err)
			}
			continue
		}
		if b.Founders.index(b.ID) < 0 {
			w.t.Errorf("broker %d starts with %s", b.ID, b.Founders)
		}
		key := b.Founders.String()
		members[fmt.Sprint(key, b.ID)]++
		copies[key] = max(copies[key], members[fmt.Sprint(key, b.ID)])
	}
	for _, n := range copies {
		clusters += n
	}
	return sizes, clusters
}

func (w *world) expect(want string, clusters int, refusal string) {
	w.t.Helper()
	if got, n := w.outcome(); got != want || n != clusters {
		w.t.Fatalf("got sizes %s in %d clusters, want %s in %d", got, n, want, clusters)
	}
	for _, b := range w.brokers {
		if b.err != nil && !strings.Contains(b.err.Error(), refusal) {
			w.t.Errorf("broker %d: %v, want %q", b.ID, b.err, refusal)
		}
	}
}

func (w *world) three() []*broker {
	all := []*broker{w.add(1, 0), w.add(2, time.Second), w.add(3, 4*time.Second)}
	w.expect("333", 1, "")
	return all
}

func signed(b *broker) { b.Sign = "a sign" }

var errNoConnection = errors.New("connection refused")

var stories = map[string]func(*world){
	"late": func(w *world) { w.add(1, 0); w.add(2, 10*time.Second); w.expect("10", 1, "without broker 2") },
	"late, expected": func(w *world) {
		w.add(1, 0, signed)
		w.add(2, 15*time.Second)
		w.add(3, 30*time.Second)
		w.expect("333", 1, "")
	},
	"two": func(w *world) { w.add(1, 0); w.add(2, time.Second); w.expect("00", 0, "1, 3 or 5") },
	"four": func(w *world) {
		for id := range int32(4) {
			w.add(id, time.Duration(id)*time.Second)
		}
		w.expect("0000", 0, "1, 3 or 5")
	},
	"one of two ends": func(w *world) {
		w.add(1, 0)
		b := w.add(2, 0)
		time.Sleep(time.Second)
		w.recreate(b, time.Minute, false)
		w.expect("01", 1, "1 of 2")
	},
	"same id": func(w *world) { w.add(1, 0); w.add(1, time.Second); w.expect("10", 1, "KAFKA_BROKER_ID") },
	"same id as a broker with data": func(w *world) {
		w.add(1, 0, func(b *broker) { b.Founders = Founders{b.Member} })
		w.add(1, time.Second)
		w.expect("10", 1, "KAFKA_BROKER_ID")
	},
	"chroots": func(w *world) {
		w.add(1, 0, func(b *broker) { b.Connect = "a:1, b/x/y/" })
		w.add(2, 0, func(b *broker) { b.Connect = "zk:2181/x" })
		w.add(3, time.Minute, func(b *broker) { b.Connect = "b/x/y" })
		w.expect("110", 2, "founded by [1]")
	},
	"Kafka": func(w *world) {
		w.nodes["/brokers/ids"], w.nodes["/brokers/ids/7"] = &znode{}, &znode{}
		w.add(1, 0)
		w.expect("0", 0, "brokers of Kafka")
	},
	"advertises the machine": func(w *world) {
		for id := range int32(3) {
			w.add(id, 0, func(b *broker) { b.Address = fmt.Sprint("machine:909", id) })
		}
		if w.expect("333", 1, ""); !slices.Equal(w.brokers[0].Founders.Hosts(), []string{"k0", "k1", "k2"}) {
			w.t.Error(w.brokers[0].Founders)
		}
	},
	"ZooKeeper and a broker emptied": func(w *world) {
		all := w.three()
		w.emptyZooKeeper()
		w.recreate(all[0], 0, false)
		w.expect("333", 1, "")
	},
	"a broker emptied while the others are stopped": func(w *world) {
		all := w.three()
		all[1].kill()
		all[2].kill()
		w.recreate(all[0], 0, false)
		w.expect("333", 1, "")
	},
	"a broker emptied, with a new name": func(w *world) { w.recreate(w.three()[0], 0, true); w.expect("033", 1, "without broker 1") },
	"all emptied, with new names": func(w *world) {
		for _, b := range w.three() {
			w.recreate(b, time.Second, true)
		}
		w.expect("333", 1, "")
	},
	"the only one emptied, with a new name": func(w *world) {
		b := w.add(1, 0)
		w.expect("1", 1, "")
		w.recreate(b, 0, true)
		w.expect("1", 1, "")
	},
	"old founders beside a broker with data": func(w *world) {
		all := w.three()
		for _, b := range all {
			b.kill()
		}
		w.brokers = nil
		w.add(7, 0, func(b *broker) { b.Founders = Founders{b.Member} })
		w.add(2, 10*time.Second)
		w.expect("10", 1, "another cluster")
	},
	"ZooKeeper starts late": func(w *world) {
		w.dialErr = errNoConnection
		time.AfterFunc(15*time.Second, func() { w.with(func() { w.dialErr = nil }) })
		w.three()
	},
	"ZooKeeper ends": func(w *world) {
		w.add(1, 0)
		w.add(2, 0)
		time.Sleep(time.Second)
		w.with(func() { w.dialErr = errNoConnection })
		w.expect("00", 0, "repair ZooKeeper")
	},
	"no answer": func(w *world) {
		w.dialErr = errNoConnection
		w.add(1, 0)
		w.add(2, 0, signed)
		w.expect("10", 1, "2@localhost:9093")
	},
	"two clusters are reported": func(w *world) {
		w.dialErr = errNoConnection
		w.add(101, 0)
		w.add(102, 0)
		w.expect("11", 2, "")
		w.with(func() { w.dialErr = nil })
		time.Sleep(2 * patience)
		w.with(func() {
			if n := strings.Count(w.log.String(), "level=ERROR"); n != 2 {
				w.t.Errorf("%d errors in %s", n, &w.log)
			}
		})
	},
}

func TestStories(t *testing.T) {
	for name, story := range stories {
		t.Run(name, func(t *testing.T) { simulate(t, 1, story) })
	}
}

// The clock is simulated.
func TestWaitOfASingleBroker(t *testing.T) {
	for _, c := range []struct {
		connect, address string
		dialErr          error
		want             time.Duration
	}{
		{"zk:2181", "k:9092", nil, gatherFor}, {"zk:2181", "localhost:9092", nil, 0}, {"localhost:2181", "localhost:9092", nil, gatherFor},
		{"zk:2181", "k:9092", &net.DNSError{}, resolveFor}, {"zk:2181", "k:9092", errNoConnection, patience}, {"localhost:2181", "k:9092", errNoConnection, 0},
	} {
		simulate(t, 1, func(w *world) {
			w.dialErr = c.dialErr
			b := w.add(1, 0, func(b *broker) { b.Connect, b.Address = c.connect, c.address })
			if w.expect("1", 1, ""); b.took < c.want || b.took > c.want+2*pollEvery {
				w.t.Errorf("%+v: waited %s", c, b.took)
			}
		})
	}
}

// Schedules leave out only what ZooKeeper cannot know; see the package comment.
func TestRandomSchedules(t *testing.T) {
	seeds, founded := uint64(200), 0
	if testing.Short() {
		seeds = 20
	}
	for seed := range seeds {
		simulate(t, seed, func(w *world) {
			r := rand.New(rand.NewPCG(seed, 1))
			delay := func() time.Duration {
				return time.Duration(r.Int64N(int64(time.Second) * []int64{1, 7, 30}[r.IntN(3)]))
			}
			duplicates, n := seed%4 == 0, 1+r.IntN(6)
			if w.latency = []time.Duration{time.Millisecond, 300 * time.Millisecond}[r.IntN(2)]; !duplicates {
				w.loss = []float64{0, 0.002, 0.02}[r.IntN(3)]
			}
			for id := range n {
				if duplicates {
					id = r.IntN(3)
				}
				w.add(int32(id), delay(), func(b *broker) { b.crashes, b.Sign = r.IntN(5)/3, []string{"", "", "a sign"}[r.IntN(3)] })
			}
			for round := range 3 {
				sizes, clusters := w.outcome()
				if founded += clusters; clusters > 1 {
					w.t.Fatalf("seed %d, round %d: %d clusters of sizes %s", seed, round, clusters, sizes)
				}
				if duplicates || round == 2 {
					return
				}
				if r.IntN(3) == 0 { // the brokers with data run, and announce themselves in time
					w.with(func() { w.loss, w.latency = 0, time.Millisecond })
					time.Sleep(patience)
					w.emptyZooKeeper()
					time.Sleep(3 * time.Second)
				}
				for _, b := range w.brokers {
					if b.kill(); b.Founders == nil || r.IntN(2) == 0 {
						w.recreate(b, delay(), r.IntN(3) == 0)
					} else {
						w.start(b, delay())
					}
				}
			}
		})
	}
	if founded < int(seeds) {
		t.Errorf("only %d rounds of %d schedules had a cluster", founded, seeds)
	}
}

// pausedSession runs a function before its first write of the founders.
type pausedSession struct {
	session
	meanwhile func()
}

func (s pausedSession) Set(name string, data []byte, version int32) (*zk.Stat, error) {
	s.meanwhile()
	return s.session.Set(name, data, version)
}

// Broker 1 decides to found alone. Before its write arrives, brokers 2 and 3 register, and found a cluster of three.
func TestLateWriteFails(t *testing.T) {
	simulate(t, 1, func(w *world) {
		m := New(Broker{Connect: "zk:2181", Member: Member{ID: 1, Address: "k:9092"}}, slog.New(slog.DiscardHandler))
		defer m.Close()
		m.dial = func(ctx context.Context, _ string) (session, error) {
			return pausedSession{&fakeSession{w: w, ctx: ctx, epoch: w.epoch}, sync.OnceFunc(func() { w.add(2, 0); w.add(3, 0); w.expect("33", 1, "") })}, nil
		}
		if founders, err := m.Meet(w.t.Context()); len(founders) != 3 {
			w.t.Errorf("got %s, %v", founders, err)
		}
	})
}
