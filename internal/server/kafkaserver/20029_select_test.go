package kafkaserver

import "testing"

func TestExcludedTransactionalIDsStay(t *testing.T) {
	for id, want := range map[string]bool{"sink-1": true, "sink-main": false, "other": false} {
		if got := selectsID([]string{"!sink-m*", "sink-*"}, id); got != want {
			t.Errorf("%s: selected %t", id, got)
		}
	}
}
