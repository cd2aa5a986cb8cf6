package metadata

import (
	"bytes"
	"errors"
	"math"
	"testing"
)

func TestQuotaEntity(t *testing.T) {
	for _, tt := range []struct {
		e    QuotaEntity
		name string
	}{
		{QuotaEntity{User: "anna"}, "users/anna"},
		{QuotaEntity{User: QuotaDefault, ClientID: "web/1 %"}, "users/<default>/clients/web%2F1%20%25"},
		{QuotaEntity{User: "CN=anna,O=x", ClientID: QuotaDefault}, "users/CN=anna%2CO=x/clients/<default>"},
		{QuotaEntity{ClientID: "clients"}, "clients/clients"},
		{QuotaEntity{Address: "10.0.0.1"}, "ips/10.0.0.1"},
		{QuotaEntity{Address: "fd00::1"}, "ips/fd00::1"},
	} {
		if got := tt.e.Name(); got != tt.name {
			t.Errorf("name of %+v is %s, expected %s", tt.e, got, tt.name)
		}
		if got, err := ParseQuotaEntity(tt.name); got != tt.e || err != nil {
			t.Errorf("%s was parsed as %+v: %v", tt.name, got, err)
		}
	}
	for _, name := range []string{"", "users", "users/", "clients/web/users/anna", "users/anna/ips/10.0.0.1", "ips/host", "ips/::ffff:10.0.0.1", "users/a b", "planets/mars", "users/anna/x"} {
		if e, err := ParseQuotaEntity(name); err == nil {
			t.Errorf("%q was accepted as %+v", name, e)
		}
	}
}

func TestCheckQuota(t *testing.T) {
	user, address := QuotaEntity{User: "anna"}, QuotaEntity{Address: "10.0.0.1"}
	for _, tt := range []struct {
		e     QuotaEntity
		quota string
		v     float64
		ok    bool
	}{
		{user, QuotaProduce, 1, true},
		{user, QuotaProduce, 1.5, false},
		{user, QuotaProduce, 0, false},
		{user, QuotaRequests, .5, true},
		{user, QuotaMutations, math.NaN(), false},
		{user, QuotaMutations, math.Inf(1), false},
		{user, QuotaConnections, 1, false},
		{address, QuotaConnections, 1, true},
		{address, QuotaFetch, 1, false},
	} {
		if err := tt.e.CheckQuota(tt.quota, tt.v); (err == nil) != tt.ok {
			t.Errorf("%+v %s=%v: %v", tt.e, tt.quota, tt.v, err)
		}
	}
}

// Quotas are settings, and thus in snapshots, histories and rollbacks. Only their number is counted separately.
func TestQuotasInImage(t *testing.T) {
	set := func(im *Image, name string, add map[string]string, remove ...string) (*Image, error) {
		next, _, err := Apply(im, Entry{im.Offset() + 1, &ConfigChanged{Resource: ResourceQuota, Name: name, Set: add, Remove: remove}})
		return next, err
	}
	im := Empty()
	if _, err := set(im, "users/anna", map[string]string{QuotaProduce: "1"}); !errors.Is(err, ErrVersion) {
		t.Errorf("a cluster of an earlier version accepted a quota: %v", err)
	}
	b := NewBatch(im)
	b.next.cluster = &Cluster{MetadataVersion: QuotaVersion}
	im, _ = b.Done()
	im, err := set(im, "users/anna", map[string]string{QuotaProduce: "1"})
	if err != nil || !im.HasQuotas() {
		t.Fatalf("no quota was set: %v", err)
	}
	if _, err := set(im, "anna", map[string]string{QuotaProduce: "1"}); !errors.Is(err, ErrInvalid) {
		t.Errorf("an invalid name was accepted: %v", err)
	}
	for e, values := range im.Quotas() {
		if e != (QuotaEntity{User: "anna"}) || values[QuotaProduce] != "1" {
			t.Errorf("quotas are %+v %v", e, values)
		}
	}
	gone, err := set(im, "users/anna", nil, QuotaProduce)
	if err != nil || gone.HasQuotas() {
		t.Errorf("the quota remained: %v", err)
	}
	var snapshot bytes.Buffer
	if err := im.Encode(&snapshot); err != nil {
		t.Fatal(err)
	}
	if read, err := Decode(&snapshot); err != nil || !read.HasQuotas() {
		t.Errorf("the snapshot has no quota: %v", err)
	}
}
