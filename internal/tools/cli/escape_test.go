package cli

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestNamesStayText(t *testing.T) {
	const name = "\x1b[35mred\x1b]0;T\a\u009b\u202e\nFORGED"
	g := &Grid{Columns: []Column{{Title: "NAME"}}}
	g.Add(name)
	outputs := map[string]string{"error": Failf("group %s", name).Error()}
	for _, f := range AllFormats {
		var b strings.Builder
		if err := Write(&b, f, Style{}, View{Kind: "K", Doc: []string{name}, Names: []string{name}, Table: g}); err != nil {
			t.Fatal(err)
		}
		outputs[string(f)] = b.String()
	}
	var hint, text strings.Builder
	(&App{Env: &Env{Err: &hint}}).Hintf("group %s", name)
	err := Write(&text, Table, Style{}, View{Text: func(w io.Writer, _ Style) error {
		_, err := fmt.Fprintln(w, strings.ReplaceAll(name, "\n", ""))
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	outputs["hint"], outputs["text"] = hint.String(), text.String()
	for kind, out := range outputs {
		if strings.ContainsAny(out, "\x1b\a\u009b\u202e") || strings.Contains(out, "\nFORGED") || !strings.Contains(out, "FORGED") {
			t.Errorf("%s: %q", kind, out)
		}
	}
}

func TestCSVHasNoFormulas(t *testing.T) {
	for _, formula := range []string{"=1+1", " =1", "@SUM(1)", "+1+1", "-2+3+cmd|x", "-total", "--SUM(1)"} {
		if got := csvCell(formula); got != "'"+formula {
			t.Errorf("%q became %q", formula, got)
		}
	}
	for _, plain := range []string{"", "-", "-1", "+3", "-1.5e-07", "-12.5 %", "a=b", "--bootstrap"} {
		if got := csvCell(plain); got != plain {
			t.Errorf("%q became %q", plain, got)
		}
	}
}
