package promises

import (
	"testing"

	"github.com/chronik-io/chronik/chroniktest"
)

// Other modules compile against these declarations. Add to them, and never change one.
var (
	_ func(testing.TB, ...chroniktest.Option) *chroniktest.Cluster = chroniktest.Start
	_ func(int) chroniktest.Option                                 = chroniktest.Nodes
	_ func(string, int, ...string) chroniktest.Option              = chroniktest.Topic
	_ func(string, string) chroniktest.Option                      = chroniktest.Setting
	_ func(*chroniktest.Cluster) []string                          = (*chroniktest.Cluster).Addrs
	_ func(*chroniktest.Cluster, testing.TB, int)                  = (*chroniktest.Cluster).StopNode
	_ func(*chroniktest.Cluster, testing.TB, int)                  = (*chroniktest.Cluster).StartNode
)
