package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// loopback implements Calls with its own handler, and records the last call.
type loopback struct {
	fn   CallHandler
	seen string
}

func (l *loopback) Handle(_ Method, fn CallHandler) { l.fn = fn }

func (l *loopback) Call(ctx context.Context, node int32, method Method, payload []byte) ([]byte, error) {
	out, err := l.fn(ctx, nil, payload)
	l.seen = fmt.Sprintf("%d %d %s %s", node, method, payload, out)
	return out, err
}

type number struct{ N int }

func TestRPC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &loopback{}
		r := RPC[*number, *number]{Method: 7, Mesh: l, Self: 1, Within: time.Second, Answer: func(_ context.Context, q *number) (*number, error) {
			q.N++
			return q, nil
		}}
		r.Serve()
		q := &number{1}
		if a, err := r.Ask(t.Context(), 2, q); err != nil || a.N != 2 || q.N != 1 || l.seen != `2 7 {"N":1} {"N":2}` {
			t.Errorf("another node: %v, %v, sent %s", a, err, l.seen)
		}
		if a, err := r.Ask(t.Context(), 2, nil); err != nil || a.N != 1 {
			t.Errorf("null: %v, %v", a, err)
		}
		if a, err := r.Ask(t.Context(), 1, q); err != nil || a != q {
			t.Errorf("this node: %v, %v", a, err)
		}

		l.fn = func(ctx context.Context, _ *Hello, _ []byte) ([]byte, error) { <-ctx.Done(); return nil, io.EOF }
		r.Answer = func(ctx context.Context, _ *number) (*number, error) { <-ctx.Done(); return nil, io.EOF }
		limited := func(what string, err error, began time.Time) {
			if !errors.Is(err, io.EOF) || time.Since(began) != r.Within {
				t.Errorf("%s: %v after %v", what, err, time.Since(began))
			}
		}
		for _, node := range []int32{1, 2} {
			began := time.Now()
			_, err := r.Ask(t.Context(), node, q)
			limited(fmt.Sprint("node ", node), err, began)
		}
		r.Serve()
		began := time.Now()
		_, err := l.fn(t.Context(), nil, []byte("{}"))
		limited("serving", err, began)

		r.Mesh = nil
		r.Serve()
		if _, err := r.Ask(t.Context(), 2, q); !errors.Is(err, ErrUnreachable) {
			t.Errorf("without a mesh: %v", err)
		}
	})
}

func TestRawAndMalformedMessages(t *testing.T) {
	l := &loopback{fn: Handler(func(_ context.Context, _ *Hello, q string) ([]byte, error) { return []byte(q), nil })}
	if a, err := Ask[[]byte](t.Context(), l.Call, 2, 7, "gone"); err != nil || string(a) != "gone" || l.seen != `2 7 "gone" gone` {
		t.Errorf("%q, %v, sent %s", a, err, l.seen)
	}
	if a, err := Ask[[]int](t.Context(), l.Call, 2, 7, `[1,"a"]`); !errors.Is(err, ErrMalformed) || a != nil {
		t.Errorf("malformed answer: %v, %v", a, err)
	}
	if _, err := Ask[[]byte](t.Context(), l.Call, 2, 7, []byte("{")); !errors.Is(err, ErrMalformed) || l.seen != "2 7 { " {
		t.Errorf("malformed request: %v, sent %s", err, l.seen)
	}
}
