package cli

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestCSVOfAViewWithoutATable(t *testing.T) {
	var out strings.Builder
	doc := json.RawMessage(`{"offset":9007199254740993,"nodes":[{"id":1,"why":"a, b"},{"id":2,"why":null}],"done":true}`)
	if err := Write(&out, CSV, Style{}, View{Kind: "Plan", Doc: doc}); err != nil {
		t.Fatal(err)
	}
	const want = `field,value
kind,Plan
version,1
offset,9007199254740993
nodes.0.id,1
nodes.0.why,"a, b"
nodes.1.id,2
nodes.1.why,
done,true
`
	if out.String() != want {
		t.Errorf("got:\n%swant:\n%s", &out, want)
	}
}
