package mirror

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/remote/mirror/promotion"
	"github.com/chronik-io/chronik/internal/uuid"
)

// maxAskers bounds the promotions whose clients a watch remembers. It is above the number that can run at once.
const maxAskers = 64

// asker is a client that has asked for a promotion.
type asker struct {
	request [16]byte  // the client's attempt
	attempt uuid.UUID // the runner's
	topics  []uuid.UUID
	author  metadata.Author
	// abandoned is set once the client has withdrawn its request.
	abandoned bool
}

// attemptOf derives the runner's attempt from the client's. A topic that appears during the promotion of a whole mirror thus begins
// another attempt, which includes it, and the former one lapses.
func attemptOf(request [16]byte, topics []uuid.UUID) uuid.UUID {
	h := sha256.New()
	h.Write(request[:])
	for _, id := range topics {
		h.Write(id[:])
	}
	return uuid.UUID(h.Sum(nil))
}

// promote begins or continues the wait of X12 for the topics that are still copied. It leaves the state of the response empty once step 1
// is done.
func (w *watch) promote(ctx context.Context, req *chronikapi.CutOverMirrorRequest, open []*metadata.Topic, resp *chronikapi.CutOverMirrorResponse) error {
	earlier, asked := w.findAsker(func(a asker) bool { return a.request == req.Attempt })
	if req.Abandon || earlier.abandoned {
		return w.abandon(ctx, req.Attempt, idsOf(open), resp)
	}
	if len(open) == 0 {
		if asked { // only its warnings are left to report
			report, _ := w.rounds.Promote(earlier.attempt, nil) // it fails if the attempt is forgotten
			resp.Warnings = report.Warnings
		}
		return nil
	}
	var names []string
	for _, t := range open {
		if err := checkFollows(t); err != nil {
			return err
		}
		names = append(names, t.Name)
	}
	a := asker{request: req.Attempt, topics: idsOf(open), author: metalog.AuthorOf(ctx)}
	a.attempt = attemptOf(a.request, a.topics)
	w.remember(a)
	report, err := w.rounds.Promote(a.attempt, names)
	if err != nil {
		return refuse(controller.ErrMirrorState, "Cannot promote: %v.", err)
	}
	resp.Obstacles, resp.Warnings = report.Obstacles, report.Warnings
	switch report.Step {
	case promotion.Promoted:
	case promotion.GaveUp:
		resp.State = chronikapi.CutOverGaveUp
	default:
		resp.State = chronikapi.CutOverWaiting
	}
	return nil
}

// abandon keeps a promotion from proposing step 1, unless it has done so already.
func (w *watch) abandon(ctx context.Context, request [16]byte, open []uuid.UUID, resp *chronikapi.CutOverMirrorResponse) error {
	return w.d.exclusively(ctx, func() error {
		w.remember(asker{request: request, attempt: attemptOf(request, open), topics: open, abandoned: true})
		for _, id := range open {
			if t := w.d.image().TopicByID(id); t != nil && t.AwaitsCutOver() {
				resp.State, resp.Obstacles = chronikapi.CutOverGaveUp, []string{"the promotion was abandoned"}
			}
		}
		return nil
	})
}

// remember makes a the latest asker.
func (w *watch) remember(a asker) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.askers = slices.DeleteFunc(w.askers, func(old asker) bool { return old.attempt == a.attempt })
	w.askers = slices.Insert(w.askers[:min(len(w.askers), maxAskers-1)], 0, a)
}

// findAsker returns the latest asker that matches.
func (w *watch) findAsker(match func(asker) bool) (asker, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if i := slices.IndexFunc(w.askers, match); i >= 0 {
		return w.askers[i], true
	}
	return asker{}, false
}

// closeTopics proposes step 1 of a promotion, in the name of the client that has asked for it (B11).
func (w *watch) closeTopics(ctx context.Context, topics []uuid.UUID) error {
	return w.d.exclusively(ctx, func() error {
		a, ok := w.findAsker(func(a asker) bool { return sameTopics(a.topics, topics) })
		if last, _ := w.findAsker(func(b asker) bool { return b.request == a.request }); !ok || last.abandoned {
			return refuse(controller.ErrMirrorState, "the promotion was abandoned")
		}
		im := w.d.image()
		for _, id := range topics { // the controller would close the others
			if t := im.ClientTopicByID(id); t == nil || t.Mirror.State == metadata.MirrorPaused || t.Halted() {
				return refuse(controller.ErrMirrorState, "%s is no longer being copied", im.LabelOf(id))
			} else if offsets := discarded(t); offsets > 0 {
				return refuse(controller.ErrMirrorState, "%s %s", t.Name, describeDiscards(offsets))
			}
		}
		err := firstError(w.d.o.Controller.CloseMirrorTopics(metalog.WithAuthor(ctx, a.author), topics, metadata.CutOverPromote))
		if err == nil {
			w.log.Info("mirror promotion stops the copying", "topics", len(topics))
		}
		return err
	})
}

// sameTopics reports whether two lists without duplicates have the same ids.
func sameTopics(a, b []uuid.UUID) bool {
	in := make(map[uuid.UUID]bool, len(a))
	for _, id := range a {
		in[id] = true
	}
	return len(a) == len(b) && !slices.ContainsFunc(b, func(id uuid.UUID) bool { return !in[id] })
}
