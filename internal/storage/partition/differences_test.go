package partition

import "testing"

func TestDifferenceEndsOnlyWhenAllItsOffsetsAreEqual(t *testing.T) {
	d := &Differences{byLog: map[ID]Difference{}}
	if !d.Add(Difference{Span: Span{10, 20}}) || !d.Add(Difference{Span: Span{30, 40}}) || d.Add(Difference{Span: Span{10, 20}}) {
		t.Fatal("only new offsets are news")
	}
	for _, step := range []struct{ equal, left Span }{
		{Span{0, 10}, Span{10, 40}},
		{Span{11, 50}, Span{10, 40}},
		{Span{5, 25}, Span{25, 40}},
		{Span{25, 40}, Span{}},
	} {
		d.Equal(ID{}, step.equal)
		if x, _ := d.Get(ID{}); x.Span != step.left {
			t.Fatalf("after %v: %v, want %v", step.equal, x.Span, step.left)
		}
	}
}
