package cluster

import (
	"bytes"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
)

func TestWarningOfASmallDisk(t *testing.T) {
	for _, tt := range []struct {
		free, total, bytes int64
		want               string
	}{
		{90, 100, 75, ""},
		{90, 100, 76, "to 86 %"},
		{90, 100, 290, "to 300 %"},
		{0, 0, 1000, ""}, // an earlier release reports no disk
		{5, 100, -1, ""},
	} {
		var out, hints bytes.Buffer
		warnOfSmallDisk(ctltest.NewApp(&out, &hints), 2, &chronikapi.AddNodeResponse{FreeBytes: tt.free, TotalBytes: tt.total}, tt.bytes)
		if got := hints.String(); !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%+v: %q", tt, got)
		}
	}
}
