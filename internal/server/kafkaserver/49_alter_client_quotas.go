package kafkaserver

import (
	"context"
	"net/netip"
	"strconv"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.AlterClientQuotas, min: 0, max: 1}, (*adminAPIs).alterClientQuotas, (*adminAPIs).alterClientQuotasResponse)
}

// Kafka's names for the parts of a quota's entity.
const (
	quotaUser     = "user"
	quotaClientID = "client-id"
	quotaAddress  = "ip"
)

// alterClientQuotas sets and removes quotas. For each entity it makes all changes or none.
func (h *adminAPIs) alterClientQuotas(ctx context.Context, req *kmsg.AlterClientQuotasRequest) ([]error, error) {
	errs := make([]error, len(req.Entries))
	var changes []controller.ResourceChanges
	var at []int // of each change in the request
	for i := range req.Entries {
		e, err := quotaEntity(req.Entries[i].Entity)
		if err != nil {
			errs[i] = err
			continue
		}
		ch := controller.ResourceChanges{Resource: metadata.Resource{Type: metadata.ResourceQuota, Name: e.Name()}}
		for _, op := range req.Entries[i].Ops {
			c := controller.ConfigChange{Name: op.Key, Op: controller.OpDelete}
			if !op.Remove {
				v := strconv.FormatFloat(op.Value, 'f', -1, 64)
				c.Op, c.Value = controller.OpSet, &v
			}
			ch.Changes = append(ch.Changes, c)
		}
		changes, at = append(changes, ch), append(at, i)
	}
	if len(changes) == 0 {
		return errs, nil
	}
	results, err := h.controller.IncrementalAlterConfigs(ctx, changes, req.ValidateOnly)
	for i, e := range results {
		errs[at[i]] = e
	}
	return errs, err
}

// quotaEntity returns the entity of a request. A null name selects the default entity.
func quotaEntity(parts []kmsg.AlterClientQuotasRequestEntryEntity) (metadata.QuotaEntity, error) {
	var e metadata.QuotaEntity
	refuse := func(text string) (metadata.QuotaEntity, error) {
		return e, &controller.Refusal{Reason: controller.ErrInvalidRequest, Message: "Invalid quota: " + text}
	}
	for _, p := range parts {
		part := partOf(&e, p.Type)
		switch {
		case part == nil:
			return refuse("unknown entity type " + p.Type + "; valid types: " + quotaUser + ", " + quotaClientID + " and " + quotaAddress)
		case *part != "":
			return refuse("more than one " + p.Type)
		case p.Name == nil:
			*part = metadata.QuotaDefault
			continue
		case *p.Name == "" || *p.Name == metadata.QuotaDefault:
			return refuse("the " + p.Type + " cannot be named " + strconv.Quote(*p.Name))
		}
		*part = *p.Name
		if a, err := netip.ParseAddr(*part); err == nil && p.Type == quotaAddress {
			*part = a.Unmap().String()
		}
	}
	if err := e.Check(); err != nil {
		return refuse(err.Error())
	}
	return e, nil
}

// partOf returns the part of an entity with Kafka's name, or nil.
func partOf(e *metadata.QuotaEntity, name string) *string {
	switch name {
	case quotaUser:
		return &e.User
	case quotaClientID:
		return &e.ClientID
	case quotaAddress:
		return &e.Address
	}
	return nil
}

func (h *adminAPIs) alterClientQuotasResponse(req *kmsg.AlterClientQuotasRequest, errs []error, err error) kmsg.Response {
	resp := kmsg.NewPtrAlterClientQuotasResponse()
	for i := range req.Entries {
		if errs != nil {
			err = errs[i]
		}
		out := kmsg.NewAlterClientQuotasResponseEntry()
		out.ErrorCode, out.ErrorMessage = errorCode(err), refusalText(err)
		for _, p := range req.Entries[i].Entity {
			out.Entity = append(out.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: p.Type, Name: p.Name})
		}
		resp.Entries = append(resp.Entries, out)
	}
	return resp
}
