package nemesis

import (
	"context"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

const (
	settleWithin = 30 * time.Second
	quiet        = 400 * time.Millisecond
	checkWithin  = 90 * time.Second // for porcupine to check one key
	verifyWithin = 60 * time.Second
)

// topicState is the state of a key in an image.
type topicState struct {
	id    [16]byte
	value int64
}

// tally contains the results of the checks of a run.
type tally struct {
	keys, ops             int // number of histories and operations checked by porcupine
	ok, illegal, undecide int
	lost, resurrected     int
	changed               int                   // keys changed after their generation by operations of unknown outcome
	kept                  map[string]topicState // topics that existed at the end of their generation
	open                  map[string]bool       // keys with operations of unknown outcome
	deleted               map[[16]byte]string   // IDs whose deletion was acknowledged
	settled               []time.Duration
	longestCheck          time.Duration
}

func newTally() *tally {
	return &tally{kept: map[string]topicState{}, open: map[string]bool{}, deleted: map[[16]byte]string{}}
}

// settle waits until the cluster has settled, reads every key from every broker, and checks the histories and images of the generation.
func (r *run) settle(generation int, h *history) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), settleWithin)
	defer cancel()
	began := time.Now()
	images, err := r.observer.Settle(ctx, quiet)
	if err != nil {
		for _, s := range r.cluster.Nodes {
			_ = s.Signal(syscall.SIGQUIT, settleWithin) // its log shows what each goroutine waits for
		}
		r.t.Fatal(err)
	}
	r.tally.settled = append(r.tally.settled, time.Since(began)-quiet)
	for _, c := range r.load.clients {
		for k := range keys {
			for _, kind := range []kind{lookup, read} {
				o := &op{key: keyName(generation, k), client: c.id, kind: kind, latest: true}
				c.do(o)
				if o.result == unknown || o.result == nothing {
					r.t.Errorf("node %d has settled but does not respond: %s", c.node+1, o)
				}
				h.add(o)
			}
		}
	}
	for key, ops := range h.byKey() {
		r.checkKey(key, ops)
		for n, im := range images {
			r.checkImage(n+1, im, key, ops)
		}
		if s, ok := stateIn(images[0], key); ok {
			r.tally.kept[key] = s
		}
	}
	r.checkEarlier(images, generation)
	r.verify()
}

// checkKey lets porcupine check the history of one key.
func (r *run) checkKey(key string, ops []*op) {
	history := operations(ops)
	began := time.Now()
	res := porcupine.CheckOperationsTimeout(keyModel, history, checkWithin)
	r.tally.longestCheck = max(r.tally.longestCheck, time.Since(began))
	r.tally.keys++
	r.tally.ops += len(history)
	switch res {
	case porcupine.Ok:
		r.tally.ok++
		return
	case porcupine.Unknown:
		r.tally.undecide++
		r.t.Errorf("%s: porcupine did not decide on %d operations within %v", key, len(history), checkWithin)
	case porcupine.Illegal:
		r.tally.illegal++
		r.t.Errorf("%s: the history of %d operations is not linearizable:\n%s", key, len(history), story(history))
	}
}

// story returns the history as text, one operation per line.
func story(history []porcupine.Operation) string {
	var b strings.Builder
	for _, o := range history {
		b.WriteString(o.Input.(*op).String() + "\n")
	}
	return b.String()
}

func stateIn(im *metadata.Image, key string) (topicState, bool) {
	t := im.Topic(key)
	if t == nil {
		return topicState{}, false
	}
	value, _ := strconv.ParseInt(im.Config(metadata.ResourceTopic, key)[setting], 10, 64) // absent is 0
	return topicState{t.ID, value}, true
}

// checkImage compares a node's image with what was acknowledged, independently of porcupine: a created topic exists unless a client tried
// to delete it, and a deleted topic does not.
func (r *run) checkImage(node int, im *metadata.Image, key string, ops []*op) {
	s, there := stateIn(im, key)
	for _, o := range ops {
		switch {
		case o.kind == remove && o.result == done:
			r.tally.deleted[o.id] = key
			if there && s.id == o.id {
				r.tally.resurrected++
				r.t.Errorf("node %d: %s with id %x was deleted but exists", node, key, o.id)
			}
		case o.result == unknown && o.kind <= alter:
			r.tally.open[key] = true
		case o.kind == create && o.result == done && !(there && s.id == o.id) && !mayBeDeleted(ops, o):
			r.tally.lost++
			r.t.Errorf("node %d: %s with id %x was created and not deleted, but does not exist", node, key, o.id)
		}
	}
}

// mayBeDeleted reports whether an acknowledged deletion had the topic's ID, or a deletion of unknown outcome may have deleted it.
func mayBeDeleted(ops []*op, created *op) bool {
	for _, o := range ops {
		if o.kind == remove && (o.result == done && o.id == created.id || o.result == unknown) {
			return true
		}
	}
	return false
}

// checkEarlier compares the images with the state at the end of earlier generations.
func (r *run) checkEarlier(images []*metadata.Image, generation int) {
	for n, im := range images {
		for id, key := range r.tally.deleted {
			if t := im.TopicByID(id); t != nil && !t.InTrash() {
				r.tally.resurrected++
				r.t.Errorf("node %d: id %x of %s was deleted but exists as %s", n+1, id, key, t.Name)
			}
		}
		for key, kept := range r.tally.kept {
			now, there := stateIn(im, key)
			switch {
			case there && now == kept:
			case r.tally.open[key]:
				r.tally.changed++
			default:
				r.tally.lost++
				r.t.Errorf("node %d in generation %d: %s had id %x and value %d when settled, now id %x and value %d (exists: %v)",
					n+1, generation, key, kept.id, kept.value, now.id, now.value, there)
			}
		}
	}
}

// verify runs the consistency checks of chronikctl.
func (r *run) verify() {
	ctx, cancel := context.WithTimeout(context.Background(), verifyWithin)
	defer cancel()
	args := []string{"metadata", "verify", "-b", strings.Join(r.cluster.Addresses(), ",")}
	if out, err := exec.CommandContext(ctx, r.tool, args...).CombinedOutput(); err != nil {
		r.t.Errorf("chronikctl %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}
