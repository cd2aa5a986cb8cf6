package kafkaserver

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.DescribeClientQuotas, min: 0, max: 1}, (*adminAPIs).handleDescribeClientQuotas)
}

// handleDescribeClientQuotas lists the quotas of the entities that match all components of the request.
func (h *adminAPIs) handleDescribeClientQuotas(_ *request, req *kmsg.DescribeClientQuotasRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeClientQuotasResponse()
	if err := checkQuotaFilter(req.Components); err != nil {
		resp.ErrorCode, resp.ErrorMessage = errorCode(err), errorText(err)
		return resp
	}
	resp.ErrorMessage, resp.Entries = kmsg.StringPtr(""), []kmsg.DescribeClientQuotasResponseEntry{} // null would mean an error
	for e, quotas := range h.image().Quotas() {
		if !matchesQuota(&e, req) {
			continue
		}
		out := kmsg.NewDescribeClientQuotasResponseEntry()
		for _, name := range [...]string{quotaUser, quotaClientID, quotaAddress} {
			if part := partOf(&e, name); *part == metadata.QuotaDefault {
				out.Entity = append(out.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: name})
			} else if *part != "" {
				out.Entity = append(out.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: name, Name: part})
			}
		}
		for _, k := range slices.Sorted(maps.Keys(quotas)) {
			v, err := strconv.ParseFloat(quotas[k], 64)
			if err != nil { // the controller accepts only numbers
				continue
			}
			out.Values = append(out.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: k, Value: v})
		}
		resp.Entries = append(resp.Entries, out)
	}
	return resp
}

// checkQuotaFilter returns an error unless the components can match an entity.
func checkQuotaFilter(components []kmsg.DescribeClientQuotasRequestComponent) error {
	refuse := func(format string, args ...any) error {
		return &controller.Refusal{Reason: controller.ErrInvalidRequest, Message: fmt.Sprintf(format, args...)}
	}
	seen := map[string]bool{}
	for _, c := range components {
		switch {
		case c.EntityType == "":
			return refuse("A component has no entity type.")
		case partOf(&metadata.QuotaEntity{}, c.EntityType) == nil:
			return &controller.Refusal{Reason: kerr.UnsupportedVersion, Message: "Unsupported entity type " + c.EntityType + "."}
		case seen[c.EntityType]:
			return refuse("The entity type %s appears more than once.", c.EntityType)
		case c.MatchType != kmsg.QuotasMatchTypeExact && c.MatchType != kmsg.QuotasMatchTypeDefault && c.MatchType != kmsg.QuotasMatchTypeAny:
			return refuse("Unknown match type %d.", c.MatchType)
		case (c.MatchType == kmsg.QuotasMatchTypeExact) != (c.Match != nil):
			return refuse("A name is needed for exact matches, and only for them.")
		}
		seen[c.EntityType] = true
	}
	if seen[quotaAddress] && len(seen) > 1 {
		return refuse("An address cannot be combined with a user or a client ID.")
	}
	return nil
}

// matchesQuota reports whether an entity matches all components, and has no other parts if the request is strict.
func matchesQuota(e *metadata.QuotaEntity, req *kmsg.DescribeClientQuotasRequest) bool {
	for _, c := range req.Components {
		part := *partOf(e, c.EntityType)
		switch {
		case part == "",
			c.MatchType == kmsg.QuotasMatchTypeExact && (part != *c.Match || part == metadata.QuotaDefault),
			c.MatchType == kmsg.QuotasMatchTypeDefault && part != metadata.QuotaDefault:
			return false
		}
	}
	parts := 0
	for _, part := range [...]string{e.User, e.ClientID, e.Address} {
		if part != "" {
			parts++
		}
	}
	return !req.Strict || parts == len(req.Components)
}
