package monitoring

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/budget"
)

var (
	descBudgetUsed    = describe("budget_used_bytes", "memory of the state that clients have created, by kind", "kind")
	descBudgetLimit   = describe("budget_limit_bytes", "budget for that memory", "kind")
	descBudgetRefused = describe("budget_refused_total", "requests for new state that a full budget has refused", "kind")
	descBudgetEvicted = describe("budget_evicted_total", "items that were dropped to make room in a budget", "kind")
)

// collectBudgets reports the budgets for the state that clients create.
func collectBudgets(ch chan<- prometheus.Metric, budgets *budget.Set) {
	for _, u := range budgets.Usage() {
		kind := string(u.Kind)
		ch <- gauge(descBudgetUsed, u.UsedBytes, kind)
		ch <- gauge(descBudgetLimit, u.LimitBytes, kind)
		ch <- prometheus.MustNewConstMetric(descBudgetRefused, prometheus.CounterValue, float64(u.Refused), kind)
		ch <- prometheus.MustNewConstMetric(descBudgetEvicted, prometheus.CounterValue, float64(u.Evicted), kind)
	}
}
