package kafkaserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/chronik-io/chronik/internal/security/quota"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.Apply), private: true, patience: chronikapi.ApplyTime}, (*operatorAPIs).apply, (*operatorAPIs).applyResponse)
}

// apply makes the metadata match a description, or plans that. The controller checks the rights of each step.
func (h *operatorAPIs) apply(ctx context.Context, req *chronikapi.ApplyRequest) (*chronikapi.ApplyResponse, error) {
	by := metalog.AuthorOf(ctx)
	return h.controller.Applies.Apply(ctx, req, controller.Applier{
		Rights: func(im *metadata.Image) controller.Permit {
			return h.guard.accessAt(im, req.Key(), authz.Client{Principal: by.Principal, Host: by.Address}).permit
		},
		Admit: func(partitions int) error {
			if partitions == 0 {
				return nil
			}
			q, now := quotasOf(h.limiter, h.image(), by.Principal, by.ClientID), time.Now()
			taken, wait := q.Reserve(quota.Mutations, float64(partitions), now)
			if wait > 0 {
				return &overQuota{wait}
			}
			q.Use(quota.Mutations, float64(partitions)-taken, now)
			return nil
		},
	})
}

// permit is a controller.Permit.
func (x *access) permit(op metadata.ACLOperation, t metadata.ACLResource, name string, quiet bool) error {
	switch {
	case x == nil && op == metadata.OpAlter && t == metadata.ACLCluster: // only changes of ACLs need this
		return errNoAuthorizer
	case x == nil || op == metadata.OpCreate && x.allows(op, metadata.ACLCluster, metadata.ClusterResource):
		return nil
	case !quiet:
		return x.refuse(op, t, name)
	case !x.sees(op, t, name):
		return &denial{x.client.Principal, op, t, name}
	}
	return nil
}

func (h *operatorAPIs) applyResponse(req *chronikapi.ApplyRequest, resp *chronikapi.ApplyResponse, err error) kmsg.Response {
	if resp == nil {
		resp = &chronikapi.ApplyResponse{First: chronikapi.None, Last: chronikapi.None}
	}
	if item := new(controller.ItemError); errors.As(err, &item) {
		resp.ErrorList, resp.ErrorIndex, resp.ErrorField, err = item.List, int32(item.Index), item.Field, item.Err
	}
	resp.Version, resp.ErrorCode, resp.ErrorMessage = req.Version, errorCode(err), messageOf(err)
	return resp
}

// checkApply leaves the steps to the controller, which knows a client by one principal only. It therefore refuses a client to which an ACL
// denies something under another spelling of its certificate's subject.
func checkApply(x *access, _ kmsg.Request) verdict {
	if len(x.client.Aliases) == 0 || x.authorizer.Audit || slices.Contains(x.authorizer.SuperUsers, x.client.Principal) {
		return verdict{}
	}
	for set := range x.im.ACLs() {
		for _, e := range set.Entries {
			if e.Permission == metadata.PermissionDeny && slices.Contains(x.client.Aliases, e.Principal) &&
				!x.im.HasACL(metadata.ACL{ACLPattern: set.ACLPattern, ACLEntry: metadata.ACLEntry{Principal: x.client.Principal, Host: e.Host, Operation: e.Operation, Permission: e.Permission}}) {
				return verdict{err: fmt.Errorf("%w, under the name %s; an apply needs that ACL for both names", &denial{x.client.Principal, e.Operation, set.Resource, set.Name}, e.Principal)}
			}
		}
	}
	return verdict{}
}
