package owner

import (
	"errors"
	"testing"
)

func TestAnOlderObjectIsNoticedOnce(t *testing.T) {
	s, l := created(t)
	p, noticed, ctx := prefix(s, l), 0, t.Context()
	p.Serials = &Serials{WentBack: func() { noticed++ }}
	older, _, err := s.Read(ctx, Name("c"), mostBytes)
	_, advanced := p.Advance(ctx, l.grow(20).Image().Offset())
	_, version, read := s.Read(ctx, Name("c"), mostBytes)
	_, replaced := s.Replace(ctx, Name("c"), older, version)
	if err := errors.Join(err, advanced, read, replaced); err != nil || noticed != 0 {
		t.Fatal(err, noticed)
	}
	for range 2 {
		if _, err := p.Check(ctx); err != nil || noticed != 1 {
			t.Fatal(err, noticed)
		}
	}
}
