package mirror

import (
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/remote/mirror/round"
)

func TestALongWaitNamesItsPartition(t *testing.T) {
	var warnings sentences
	waiting := []round.Name{{Topic: "orders", Index: 2}}
	addWaiting(nil, time.Hour, &warnings)
	addWaiting(waiting, 5*time.Second, &warnings)
	addWaiting(waiting, time.Minute, &warnings)
	if got := warnings.list(); len(got) != 1 || !strings.HasSuffix(got[0], "partition 2 of orders") {
		t.Errorf("%q", got)
	}
}
