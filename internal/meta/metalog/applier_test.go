package metalog

import (
	"reflect"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Only committed changes of settings that follow each other are joined, and each keeps its proposal and offsets.
func TestJoinSettings(t *testing.T) {
	settings := func(topics ...string) *metadata.Delta {
		d := &metadata.Delta{}
		for _, name := range topics {
			d.Configs = append(d.Configs, metadata.Resource{Type: metadata.ResourceTopic, Name: name})
		}
		return d
	}
	creation := func() *metadata.Delta {
		d := settings("c")
		d.TopicsCreated = []*metadata.Topic{{Name: "c"}}
		return d
	}
	for _, c := range []struct {
		name   string
		deltas []*metadata.Delta
		commit int64
		joined int
		want   *metadata.Delta
	}{
		{"all", []*metadata.Delta{settings("b"), settings("a", "c"), settings("b")}, 3, 3, settings("a", "b", "c")},
		{"uncommitted", []*metadata.Delta{settings("b"), settings("a"), settings("c")}, 2, 2, settings("a", "b")},
		{"before a creation", []*metadata.Delta{settings("a"), settings("b"), creation(), settings("d")}, 4, 2, settings("a", "b")},
		{"after a creation", []*metadata.Delta{creation(), settings("a"), settings("b")}, 3, 1, creation()},
		{"item without an image", []*metadata.Delta{settings("a"), nil, settings("b")}, 3, 1, settings("a")},
	} {
		var items, want []applyItem
		im := metadata.Empty()
		for i, d := range c.deltas {
			it := applyItem{from: int64(i), end: int64(i + 1), delta: d, p: &proposal{}}
			if d != nil {
				it.old, it.image = im, im.WithOffset(int64(i))
				im = it.image
			}
			items = append(items, it)
			if i > 0 && i < c.joined {
				want[0].image = it.image
				it.old, it.image, it.delta = nil, nil, nil
			}
			want = append(want, it)
		}
		want[0].delta = c.want
		if joinSettings(items, c.commit); !reflect.DeepEqual(items, want) {
			t.Errorf("%s: items %+v with first delta %+v, want %+v with %+v", c.name, items, items[0].delta, want, c.want)
		}
	}
}
