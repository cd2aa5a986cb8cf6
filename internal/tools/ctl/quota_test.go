package ctl

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestQuotaArguments(t *testing.T) {
	_, sh := newShell(t)
	for _, tt := range []struct{ args, want string }{
		{"set anna producer_byte_rate=1", `"anna": must be user/NAME`},
		{"set user/ producer_byte_rate=1", "the name is empty"},
		{"set user/anna user/bob producer_byte_rate=1", "more than one user"},
		{"set user/anna ip/10.0.0.1 connection_creation_rate=1", "cannot be combined"},
		{"set ip/host connection_creation_rate=1", "not an IP address"},
		{"set user/anna client/web", "no QUOTA=VALUE for user/anna client/web"},
		{"set user/anna producer_byte_rate", "must be QUOTA=VALUE"},
		{"set user/anna producer_byte_rate=fast", "not a size"},
		{"set user/anna produce=1", "unknown quota produce for this entity; valid quotas: producer_byte_rate"},
		{"set ip producer_byte_rate=1", "unknown quota producer_byte_rate for this entity; valid quotas: connection_creation_rate"},
		{"set user/anna request_percentage=0%", "greater than 0"},
		{"unset user/anna producer_byte_rate=1", "unknown quota producer_byte_rate=1"},
		{"list user/anna orders", `"orders": must be user/NAME`},
	} {
		if r := sh.run(t, strings.Fields("quota "+tt.args)...); r.code != 2 || !strings.Contains(r.err, tt.want) {
			t.Errorf("quota %s: exit %d, expected 2 and %q:\n%s", tt.args, r.code, tt.want, r.err)
		}
	}
}

// setQuotas sets quotas for a user and for all others.
func setQuotas(t *testing.T, c *metaclient.Client) {
	t.Helper()
	of := func(user *string, quota string, v float64) kadm.AlterClientQuotaEntry {
		return kadm.AlterClientQuotaEntry{Entity: kadm.ClientQuotaEntity{{Type: "user", Name: user}}, Ops: []kadm.AlterClientQuotaOp{{Key: quota, Value: v}}}
	}
	altered, err := c.Admin().AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{of(new("ben"), metadata.QuotaProduce, 5e6),
		of(nil, metadata.QuotaMutations, .5)})
	if err != nil || altered[0].Err != nil || altered[1].Err != nil {
		t.Fatalf("set quotas: %v %+v", err, altered)
	}
}
