package metadata

import (
	"strings"
	"testing"
)

// operating returns an image of a cluster that may have operations.
func operating(t testing.TB) *Image {
	return mustApply(t, fixture(t), &ClusterFounded{ClusterID: "c", MetadataVersion: 1, Founders: []Voter{{1, idA}}})
}

func TestOperations(t *testing.T) {
	im := operating(t)
	im = mustApply(t, im, &OperationStarted{ID: 1, Kind: OperationRemoveNode, Node: 2, Author: "User:anna", Reason: "old machine", PlannedBytes: 5, TimestampMs: 10})
	if o := im.Operation(1); o == nil || o.State != OperationRunning || o.Node != 2 || o.StartedMs != 10 || im.NextOperationID() != 2 {
		t.Fatalf("after the start: %+v, next %d", o, im.NextOperationID())
	}
	for _, tt := range []struct {
		why string
		ev  Event
	}{
		{"next operation is 2", &OperationStarted{ID: 1, Kind: OperationRebalance}},
		{"kind of operation", &OperationStarted{ID: 2, Kind: "dance"}},
		{"no such operation", &OperationEnded{ID: 2, State: OperationDone}},
		{"not a final state", &OperationEnded{ID: 1, State: OperationRunning}},
	} {
		if _, _, err := Apply(im, Entry{im.Offset() + 1, tt.ev}); err == nil || !strings.Contains(err.Error(), tt.why) {
			t.Errorf("%s: %v, want an error with %q", AppendEvent(nil, tt.ev), err, tt.why)
		}
	}
	before := im
	im = mustApply(t, im, &OperationEnded{ID: 1, State: OperationCancelled, Detail: "by User:bob", TimestampMs: 20})
	if o := im.Operation(1); o.State != OperationCancelled || o.EndedMs != 20 || before.Operation(1).State != OperationRunning {
		t.Errorf("after the end: %+v; in the image before: %+v", o, before.Operation(1))
	}
	if _, _, err := Apply(im, Entry{im.Offset() + 1, &OperationEnded{ID: 1, State: OperationDone}}); err == nil {
		t.Error("an operation ended twice")
	}
	if c := Diff(before, im); len(c) != 1 || c[0].Key != "operation/1" {
		t.Errorf("the difference is %v, want operation/1", c)
	}
}

// TestOperationsAreForgotten ends many operations while the first one is running: it and the newest remain, and ids are never reused.
func TestOperationsAreForgotten(t *testing.T) {
	im := mustApply(t, operating(t), &OperationStarted{ID: 1, Kind: OperationRebalance, Node: -1})
	for id := int64(2); id < 2*keptOperations; id++ {
		im = mustApply(t, im, &OperationStarted{ID: id, Kind: OperationDrain, Node: 1}, &OperationEnded{ID: id, State: OperationDone})
	}
	im = reload(t, im)
	if n := len(im.Operations()); n != keptOperations+1 || im.Operation(1) == nil || im.Operation(2) != nil || im.NextOperationID() != 2*keptOperations {
		t.Errorf("%d operations are kept, the next is %d", n, im.NextOperationID())
	}
	if recomputed(im) != im.Hash() {
		t.Error("the hash is not that of the content")
	}
}
