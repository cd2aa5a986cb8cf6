package history

import "testing"

func TestSelectsEntity(t *testing.T) {
	for _, tt := range []struct {
		pattern, key string
		want         bool
	}{
		{"topic/orders", "topic/orders", true}, {"topic/orders", "config/topic/orders", true}, {"topic/orders", "partition/orders/3", true},
		{"topic/orders", "partition/orders-2/3", false}, {"topic/o*", "config/topic/orders", true}, {"topic/orders", "config/broker/1", false},
		{"config/*", "config/topic/orders", true}, {"config/broker/*", "config/topic/orders", false}, {"broker/1", "broker/12", false},
		{"partition/orders", "partition/orders/3", true}, {"partition/*/0", "partition/orders/3", false}, {"topic/orders/x", "topic/orders", false},
	} {
		if got := selectsEntity(tt.pattern, tt.key); got != tt.want {
			t.Errorf("%s selects %s: %t", tt.pattern, tt.key, got)
		}
	}
}
