package metadata

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"net/netip"
	"net/url"
	"strings"
	"unicode/utf8"
)

// ResourceQuota is the type of the resources that hold client quotas, as settings. Their names are those of QuotaEntity.
const ResourceQuota ResourceType = "quota"

// QuotaVersion is the first metadata.version with client quotas.
const QuotaVersion int32 = 3

// The quotas, by Kafka's names. All are per node.
const (
	QuotaProduce     = "producer_byte_rate"       // bytes per second
	QuotaFetch       = "consumer_byte_rate"       // bytes per second
	QuotaRequests    = "request_percentage"       // time that requests take, in percent of one CPU
	QuotaMutations   = "controller_mutation_rate" // created and deleted partitions per second
	QuotaConnections = "connection_creation_rate" // connections per second, of an address
)

// ClientQuotas and AddressQuotas are the quotas that entities can have.
var (
	ClientQuotas  = []string{QuotaProduce, QuotaFetch, QuotaRequests, QuotaMutations}
	AddressQuotas = []string{QuotaConnections}
)

// QuotaDefault stands for every user, client ID or address that has no quota of its own.
const QuotaDefault = "<default>"

// QuotaEntity is the subject of a quota: a user, a client ID, a client ID of a user, or an address. Each part is "" if the entity does not
// have it.
type QuotaEntity struct {
	User, ClientID, Address string
}

// parts returns the parts that an entity can have, in the order of its name.
func (e *QuotaEntity) parts() [3]struct {
	kind  string
	value *string
} {
	return [...]struct {
		kind  string
		value *string
	}{{"users", &e.User}, {"clients", &e.ClientID}, {"ips", &e.Address}}
}

// Name returns the name of the entity's resource, such as users/anna/clients/<default>. Special characters are escaped as in URLs.
func (e QuotaEntity) Name() string {
	var name []string
	for _, p := range e.parts() {
		switch *p.value {
		case "":
		case QuotaDefault:
			name = append(name, p.kind, QuotaDefault)
		default:
			name = append(name, p.kind, url.PathEscape(*p.value))
		}
	}
	return strings.Join(name, "/")
}

// ParseQuotaEntity returns the entity with the given name.
func ParseQuotaEntity(name string) (QuotaEntity, error) {
	var e QuotaEntity
	fields := strings.Split(name, "/")
	for i := 0; i+1 < len(fields); i += 2 {
		for _, p := range e.parts() {
			if p.kind == fields[i] {
				*p.value, _ = url.PathUnescape(fields[i+1]) // an invalid one does not have the same name
			}
		}
	}
	if e.Name() != name {
		return e, fmt.Errorf("%q is not a quota entity", name)
	}
	return e, e.Check()
}

// Check returns an error unless the entity can have quotas.
func (e QuotaEntity) Check() error {
	switch {
	case e == QuotaEntity{}:
		return errors.New("the entity is empty")
	case e.Address != "" && e.User+e.ClientID != "":
		return errors.New("an address cannot be combined with a user or a client ID")
	case len(e.User) > maxACLField || len(e.ClientID) > maxACLField:
		return fmt.Errorf("a name is longer than %d bytes", maxACLField)
	case !utf8.ValidString(e.User + e.ClientID):
		return errors.New("a name is not UTF-8")
	}
	if e.Address == "" || e.Address == QuotaDefault {
		return nil
	}
	if a, err := netip.ParseAddr(e.Address); err != nil || a.Unmap().String() != e.Address {
		return fmt.Errorf("%s is not an IP address", e.Address)
	}
	return nil
}

// CheckQuota returns an error unless the entity can have a quota with this value.
func (e QuotaEntity) CheckQuota(quota string, v float64) error {
	known := ClientQuotas
	if e.Address != "" {
		known = AddressQuotas
	}
	for _, k := range known {
		switch {
		case k != quota:
		case !(v > 0) || math.IsInf(v, 0): // not a number is refused too
			return fmt.Errorf("%s must be greater than 0", quota)
		case quota != QuotaRequests && quota != QuotaMutations && v != math.Trunc(v):
			return fmt.Errorf("%s must be a whole number", quota)
		default:
			return nil
		}
	}
	return fmt.Errorf("unknown quota %s for this entity; valid quotas: %s", quota, strings.Join(known, ", "))
}

// Quotas returns the quotas of all entities that have some, sorted by name. The maps are read-only.
func (im *Image) Quotas() iter.Seq2[QuotaEntity, map[string]string] {
	return func(yield func(QuotaEntity, map[string]string) bool) {
		for c := range walkPrefix(im.configs, []byte("config/"+ResourceQuota+"/")) {
			if e, err := ParseQuotaEntity(c.Name); err == nil && !yield(e, c.values) {
				return
			}
		}
	}
}

// HasQuotas reports whether there is a quota.
func (im *Image) HasQuotas() bool { return im.quotaCount > 0 }
