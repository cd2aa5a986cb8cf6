package records

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

func TestInputAsEditorsSaveIt(t *testing.T) {
	const pairs, values = `%k=%v\n`, `%v\n`
	for _, c := range []struct {
		format, in, want, fails string
		raw                     bool
	}{
		{format: pairs, in: "a=1\nb=\nc=x=y", want: "a:1|b:|c:x=y|"},
		{format: pairs, in: "a=1\n\nc=3\n", want: "a:1|c:3|"},
		{format: pairs, in: "a=1\nb\nc=3\n", want: "a:1|", fails: "line 2"},
		{format: pairs, in: "\ufeffa=1\r\nb=\r\n", want: "a:1|b:|"},
		{format: pairs, in: "\ufeffa=1\r\n", raw: true, want: "\ufeffa:1\r|"},
		{format: values, in: "a\n\nb\n", want: ":a|:|:b|"},
		{format: values, in: strings.Repeat("x", 200_000), want: ":" + strings.Repeat("x", 200_000) + "|"},
		{format: values, in: "\xff\xfea\x00\r\x00\n\x00b\x00", fails: "UTF-16"},
		{format: values, in: "\xfe\xff\x00a\x00\n", fails: "UTF-16"},
		{format: values, in: "\xff\xfe\x01\x00\r\n\x02\r\n", want: ":\xff\xfe\x01\x00\r|:\x02\r|"},
		{format: `%v`, in: "\ufeffa\r\n", want: ":\ufeffa\r\n|"},
		{format: `%V{byte}%v`, in: "\x02\r\n\x01\xff", want: ":\r\n|:\xff|"},
		{format: `%k\n%v\n`, in: "a\n1", want: "a:1|"},
	} {
		in, err := newInput(&cli.App{Env: &cli.Env{In: strings.NewReader(c.in), Err: io.Discard}}, &produceOptions{format: c.format, raw: c.raw})
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		r, err := in.next()
		for ; err == nil; r, err = in.next() {
			if got += fmt.Sprintf("%s:%s|", r.Key, r.Value); r.Value == nil {
				t.Errorf("%s of %q: a tombstone for %q", c.format, c.in, r.Key)
			}
		}
		if got != c.want || (c.fails == "") != (err == io.EOF) || !strings.Contains(err.Error(), c.fails) {
			t.Errorf("%s of %.40q: %.40q, %v", c.format, c.in, got, err)
		}
	}
}
