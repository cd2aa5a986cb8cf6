package cli

import (
	"strings"
	"testing"
	"time"
)

func TestPlainGrid(t *testing.T) {
	g := &Grid{Columns: []Column{{Title: "NAME"}, {Title: "COUNT", Right: true}, {Title: "SIZE", Plain: "size_bytes", Right: true},
		{Title: "AGE", Plain: "age_ms", Right: true}, {Title: "SPAN", Plain: "first,last", Right: true}}}
	g.Add("1,234", Count(1234567), BytesCell(1<<62+1), AgeCell(61500*time.Millisecond, " ago"), Cell{Text: "1..2", Plain: []string{"1", "2"}})
	g.Add("=1", "-", BytesCell(-1), Amount("0us", 0.00001), "-")
	var b strings.Builder
	want := "name,count,size_bytes,age_ms,first,last\n\"1,234\",1234567,4611686018427387905,61500,1,2\n'=1,,,0.00001,,\n"
	if err := g.plain().writeCSV(&b); err != nil || b.String() != want {
		t.Errorf("%v\n%s", err, b.String())
	}
}
