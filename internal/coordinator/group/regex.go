package group

import (
	"context"
	"fmt"
	"maps"
	"regexp/syntax"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// A regular expression is matched outside the lock, with the permissions of the member whose heartbeat finds the last result out of date.
// All groups share one processor for that, in turns.

const (
	// maxRegexSize bounds the states of a compiled regular expression, and so its memory and its time for one name.
	maxRegexSize = 20_000
	// maxResolutions is how many expressions are matched at once. Others wait for the next heartbeat.
	maxResolutions = 64
	// resolveTurn is how long one of them runs while others wait, and resolveLimit how long it may run in all.
	resolveTurn  = 5 * time.Millisecond
	resolveLimit = 10 * time.Second
)

// checkRegexSize refuses a valid regular expression that is too large once its repetitions are written out.
func checkRegexSize(regex string) error {
	if re, err := syntax.Parse(regex, syntax.Perl); err == nil && regexSize(re) > maxRegexSize {
		return fmt.Errorf("%w: with its repetitions it has more than %d parts", consumer.ErrInvalidRegex, maxRegexSize)
	}
	return nil
}

func regexSize(re *syntax.Regexp) int {
	size := 1
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		size += regexSize(sub)
	}
	if re.Op == syntax.OpRepeat { // the parser bounds the product of nested counts
		size *= max(re.Min, re.Max, 1)
	}
	return size
}

// resolution is the task of matching one regular expression of a group.
type resolution struct {
	of    *consumerMembers
	regex string
	view  *metadata.Image
}

// resolution returns the task for a regular expression, or nil if its topics are up to date.
func (c *consumerMembers) resolution(regex string) *resolution {
	if regex == "" || c.resolving {
		return nil
	}
	if offset, tried := c.resolved[regex]; tried && offset == c.topicsOffset {
		if _, known := c.state.Resolved(regex); known { // it is forgotten when its last member leaves
			return nil
		}
	}
	return &resolution{c, regex, c.m.view}
}

// finish stores the topics that match. If matching has failed, the former ones stay until the topics or the ACLs change again.
func (r *resolution) finish(topics []string, failed error) {
	c := r.of
	if c.resolving = false; c.g.members != c || c.m.groups[c.g.id] != c.g {
		return
	}
	c.begin()
	defer c.end()
	if failed != nil {
		c.m.log.Warn("cannot find the topics of a regular expression", "group", c.g.id, "error", failed)
	}
	if _, known := c.state.Resolved(r.regex); failed == nil || !known {
		if err := c.state.SetResolved(r.regex, topics, r.view.Offset()); err != nil { // the next heartbeat tries again
			c.m.log.Warn("cannot store the topics of a regular expression", "group", c.g.id, "error", err)
			return
		}
	}
	if c.resolved == nil {
		c.resolved = map[string]int64{}
	}
	c.resolved[r.regex] = r.view.Offset()
	inUse := c.state.Regexes()
	maps.DeleteFunc(c.resolved, func(regex string, _ int64) bool {
		_, used := slices.BinarySearch(inUse, regex)
		return !used
	})
}

// resolver bounds the work for regular expressions.
type resolver struct {
	slots chan struct{} // one for each that is being matched
	turn  chan struct{} // full while one of them runs
}

func newResolver() resolver {
	return resolver{slots: make(chan struct{}, maxResolutions), turn: make(chan struct{}, 1)}
}

// startResolving runs a task in the background, unless its group has one running or the node has too many.
func (c *Coordinator) startResolving(t *term, r *resolution, access func() func(topic string) bool) {
	select {
	case c.resolver.slots <- struct{}{}:
	default:
		return
	}
	c.host.Go(func() {
		defer func() { <-c.resolver.slots }()
		mine := false
		t.With(func(*machine) { mine, r.of.resolving = !r.of.resolving, true })
		if !mine {
			return
		}
		topics, err := c.resolver.match(t.Context(), r.regex, r.view)
		if access != nil {
			sees := access()
			topics = slices.DeleteFunc(topics, func(topic string) bool { return !sees(topic) })
		}
		t.With(func(*machine) { r.finish(topics, err) })
	})
}

// match returns the topics whose whole name matches a regular expression.
func (v resolver) match(ctx context.Context, regex string, im *metadata.Image) (topics []string, err error) {
	v.turn <- struct{}{}
	defer func() { <-v.turn }()
	matches, err := consumer.Compile(regex)
	if err != nil {
		return nil, err
	}
	began, used := time.Now(), time.Duration(0)
	for t := range im.ClientTopics() {
		if matches(t.Name) {
			topics = append(topics, t.Name)
		}
		took := time.Since(began)
		if took < resolveTurn {
			continue
		}
		if used += took; used > resolveLimit || ctx.Err() != nil {
			return nil, fmt.Errorf("matching %.100q was given up after %v", regex, used.Round(time.Millisecond))
		}
		<-v.turn
		v.turn <- struct{}{} // behind those that wait
		began = time.Now()
	}
	return topics, nil
}
