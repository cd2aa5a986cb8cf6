package cli

import (
	"strings"
	"testing"
)

func TestTableAlignsWideAndCombiningCharacters(t *testing.T) {
	g := Grid{Columns: []Column{{Title: "GROUP"}, {Title: "LAG", Right: true}}}
	g.Add("注文処理", 1)
	g.Add("cafe\u0301", 22)
	var b strings.Builder
	const want = "GROUP     LAG\n注文処理    1\ncafe\u0301       22\n"
	if err := g.Write(&b, Style{}, false); err != nil || b.String() != want {
		t.Errorf("%v, got\n%swant\n%s", err, &b, want)
	}
}

func TestProgressFitsWideCharactersIntoTheTerminal(t *testing.T) {
	env, _, errOut := testEnv("")
	env.ErrTTY, env.Width = true, 6
	p := (&App{Env: env}).NewProgress()
	p.Set("注文処理")
	p.Clear()
	if got, want := errOut.String(), "\r注文\r    \r"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
