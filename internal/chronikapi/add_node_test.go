package chronikapi

import "testing"

// Only the request of an earlier tool, which has no tagged fields, accepts a loss without saying so.
func TestAddNodeOfBefore(t *testing.T) {
	var got AddNodeRequest
	if err := got.ReadFrom([]byte{0, 0, 0, 3, 1, 1, 0, 0}); err != nil || got.NodeID != 3 || !got.ReplaceDisk || !got.AcceptListed {
		t.Errorf("without tagged fields: %+v, %v", got, err)
	}
	if err := got.ReadFrom((&AddNodeRequest{ReplaceDisk: true}).AppendTo(nil)); err != nil || got.AcceptListed {
		t.Errorf("with them: %+v, %v", got, err)
	}
}
