package kafkaserver

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/controllerclient"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/chronik-io/chronik/internal/security/quota"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file contains the requests that the server itself sends to the controller.

// topicCreator creates topics on first use: those of clients, and those of the coordinators.
type topicCreator struct {
	clusterView
	guard      *guard
	controller *controller.Controller
	client     *controllerclient.Client
	limiter    *quota.Limiter
}

// createMissing creates topics with default settings on the controller, on behalf of the author of ctx.
func (tc *topicCreator) createMissing(ctx context.Context, names []string) (results []controller.TopicResult, err error) {
	err = tc.client.Admin(ctx, &controllerclient.AdminRequest{
		Here: func(ctx context.Context) (err error) {
			results, err = tc.autoCreateHere(ctx, names)
			return err
		},
		Encode: func() []byte {
			if by := metalog.AuthorOf(ctx); !by.IsCluster() && tc.image().NamesAuthors() {
				return appendAuthoredCreation(nil, by, names)
			}
			return appendForwardedCreation(nil, names)
		},
		Decode: func(b []byte) (err error) {
			results, err = decodeCreated(b)
			return err
		},
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

func (tc *topicCreator) serveForwardedCreation(ctx context.Context, f *forwarded) ([]byte, error) {
	var refused []controller.TopicResult
	if f.kind == forwardAuthored {
		by := f.author("")
		ctx = metalog.WithAuthor(ctx, by)
		x := tc.guard.accessFor(int16(kmsg.Metadata), authz.Client{Principal: by.Principal, Host: by.Address})
		f.names = slices.DeleteFunc(f.names, func(name string) bool {
			err := x.refuseCreation(name)
			if err != nil {
				refused = append(refused, controller.TopicResult{Name: name, Err: err})
			}
			return err != nil
		})
	}
	if len(f.names) == 0 {
		return appendCreated(nil, refused), nil
	}
	results, err := tc.autoCreateHere(ctx, f.names)
	if err != nil {
		return nil, err
	}
	return appendCreated(nil, append(results, refused...)), nil
}

// allocateProducerIDs allocates a block of producer IDs on the controller.
func (s *Server) allocateProducerIDs(ctx context.Context, epoch int64, count int) (first, next int64, err error) {
	err = s.deps.Client.Admin(ctx, &controllerclient.AdminRequest{
		Here: func(ctx context.Context) (err error) {
			first, next, err = s.deps.Controller.AllocateProducerIDs(ctx, s.deps.NodeID, epoch, count)
			return err
		},
		Encode: func() []byte { return appendForwardedProducerIDs(nil, s.deps.NodeID, epoch, count) },
		Decode: func(b []byte) error {
			d := readForwarded(b)
			first, next = d.Int64(), d.Int64()
			return d.end()
		},
	})
	return first, next, err
}

func (s *Server) serveForwardedProducerIDs(ctx context.Context, f *forwarded) ([]byte, error) {
	first, next, err := s.deps.Controller.AllocateProducerIDs(ctx, f.broker, f.epoch, f.count)
	if err != nil {
		return nil, err
	}
	return appendInt64(appendInt64(nil, first), next), nil
}
