package replica

import "testing"

// A leader that restarts below the minimum ISR cannot advance its high watermark, so it has to find the one that it had.
func TestHighWatermarkSurvivesBelowMinISR(t *testing.T) {
	n := newNetwork(t, 2)
	id := n.topic("t", 7, 1, 2)
	if err := <-n.produce(n.replica(1, id), "committed", true); err != nil {
		t.Fatal(err)
	}
	n.stop(2)
	n.until("the ISR is without node 2", func() bool { return !n.replica(1, id).enoughISR() })
	n.nodes[1].set.saveHighWatermarks()
	n.stop(1)
	n.start(1)
	if hw := n.replica(1, id).log.HighWatermark(); hw != 1 {
		t.Errorf("high watermark %d after the restart", hw)
	}
}
