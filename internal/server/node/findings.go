package node

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/server/findings"
	"github.com/chronik-io/chronik/internal/server/kafkaserver"
)

// answerSurveys tells nodes that judge the cluster the state of this one, whether or not it has an HTTP port itself.
func (n *Node) answerSurveys() {
	n.surveyed = findings.Serve(n.id.NodeID, n.meta.Image, n.mesh, kafkaserver.NewWitness(n.kafka).Answer)
	n.onStop("surveys", func(context.Context) error {
		n.surveyed.Close()
		return nil
	})
}

// publishFindings adds the verdict and the findings to the metrics.
func (n *Node) publishFindings(metrics prometheus.Registerer) {
	if n.o.Judge == nil {
		return
	}
	c := findings.NewCollector(n.o.Judge, func() *findings.Cluster {
		if n.ready() != nil {
			return nil
		}
		return n.surveyed
	}, n.logger)
	metrics.MustRegister(c)
	n.onStop("findings", func(context.Context) error {
		c.Close()
		return nil
	})
}
