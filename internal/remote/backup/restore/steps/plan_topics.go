package steps

import (
	"context"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// MakeTopicPlan is MakePlan for a restore of topics. s is the cluster's own store.
func MakeTopicPlan(ctx context.Context, s objstore.Store, here Here, sel Selection) (*Plan, error) {
	p := &Plan{}
	v, err := p.selectTopics(ctx, s, here, sel)
	if err != nil || v == nil || len(p.Obstacles) > 0 {
		return p, err
	}
	p.compareTopics(here.Controller.Image(), v, here)
	return p, nil
}
