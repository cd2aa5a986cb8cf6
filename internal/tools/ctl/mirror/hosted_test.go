package mirror

import "testing"

func TestLockoutCaveat(t *testing.T) {
	for address, want := range map[string]bool{
		"b-1.shop.abc123.c2.kafka.eu-west-1.amazonaws.com:9096":        true,
		"boot-abc.c1.kafka-serverless.eu-central-1.amazonaws.com:9098": true,
		"ec2-192-0-2-1.eu-west-1.compute.amazonaws.com:9092":           false,
		"kafka:9098": false,
	} {
		if got := lockoutCaveat([]string{address}); (got != "") != want {
			t.Errorf("%s: %q", address, got)
		}
	}
}
