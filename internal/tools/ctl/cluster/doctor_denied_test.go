package cluster

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestDoctorDoesNotBlameTheAddressForADenial(t *testing.T) {
	x := &examination{err: metaclient.Explain("read the status", kerr.ClusterAuthorizationFailed)}
	if next := x.findings()[0].Next; next == "" || strings.Contains(next, "which address") {
		t.Errorf("the next step is %q", next)
	}
}
