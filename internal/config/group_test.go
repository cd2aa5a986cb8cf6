package config

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestGroupOf(t *testing.T) {
	want := Group{
		ConsumerGroup{Enabled: true, SessionTimeout: 45 * time.Second, HeartbeatInterval: 5 * time.Second, AssignmentInterval: time.Second,
			MaxSize: 1<<31 - 1, Assignors: []string{"uniform", "range"}, Upgrade: true, Downgrade: true},
		ShareGroup{SessionTimeout: 45 * time.Second, HeartbeatInterval: 5 * time.Second, AssignmentInterval: time.Second,
			LockDuration: 30 * time.Second, MaxSize: 200, DeliveryLimit: 5, MaxLocks: 2000, Renew: true},
	}
	if got := GroupOf(Layers{}); !reflect.DeepEqual(got, want) {
		t.Errorf("defaults: got %+v, want %+v", got, want)
	}
	got := GroupOf(Layers{
		Group: map[string]string{ConsumerAssignmentIntervalMs: "1", ShareAutoOffsetReset: "by_duration:PT1H", ShareIsolationLevel: "read_committed",
			ShareRenewEnable: "false", ShareDeliveryCountLimit: "10", ShareLockDurationMs: "1000", ConsumerHeartbeatIntervalMs: "15000"},
		Default: map[string]string{"group.consumer.assignment.interval.ms": "2", "group.share.assignment.interval.ms": "3"},
		Static: map[string]string{"group.share.assignment.interval.ms": "4", "group.share.max.delivery.count.limit": "7",
			"group.consumer.min.session.timeout.ms": "1", "group.consumer.session.timeout.ms": "9000", RebalanceProtocols: "classic",
			ConsumerMigrationPolicy: "UPGRADE", ConsumerAssignors: "org.apache.kafka.coordinator.group.assignor.RangeAssignor,range"},
	})
	c, s := &want.Consumer, &want.Share
	c.Enabled, c.Downgrade, c.Assignors = false, false, []string{"range"}
	c.AssignmentInterval, s.AssignmentInterval = time.Millisecond, 3*time.Millisecond
	c.SessionTimeout, c.HeartbeatInterval = 9*time.Second, 3*time.Second // the group's interval would end the session
	s.DeliveryLimit, s.LockDuration = 7, 15*time.Second                  // the limits of the broker
	s.Reset, s.ReadCommitted, s.Renew = OffsetReset{ResetByDuration, time.Hour}, true, false
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestCheckGroup(t *testing.T) {
	static := map[string]string{"group.share.min.session.timeout.ms": "1000"}
	for _, tt := range [][3]string{
		{ShareSessionTimeoutMs, "5001", ""},
		{ShareSessionTimeoutMs, "5000", "must be greater than share.heartbeat.interval.ms"},
		{ShareSessionTimeoutMs, "999", "group.share.min.session.timeout.ms, which is 1000"},
		{ShareMaxRecordLocks, "4001", "group.share.max.partition.max.record.locks, which is 4000"},
	} {
		err := CheckGroup(Layers{Group: map[string]string{tt[0]: tt[1]}, Static: static})
		if (err == nil) != (tt[2] == "") || err != nil && (!errors.Is(err, ErrInvalidValue) || !strings.Contains(err.Error(), tt[2])) {
			t.Errorf("%s=%s: got %v, want %q", tt[0], tt[1], err, tt[2])
		}
	}
}

func TestGroupSettingsInTheFile(t *testing.T) {
	for text, want := range map[string]string{
		"group.consumer.session.timeout.ms = 10000\ngroup.consumer.min.session.timeout.ms = 10000": "",
		"group.coordinator.rebalance.protocols = \"classic,consumer,share\"":                       "",
		"group.consumer.session.timeout.ms = 10000":                                                "node.toml:2: ",
		"group.share.max.heartbeat.interval.ms = 4000":                                             "node.toml:2: ",
		"group.share.session.timeout.ms = 5000\ngroup.share.min.session.timeout.ms = 1":            "must be less than group.share.session.timeout.ms",
		"group.share.record.lock.duration.ms = 3600001":                                            "between 1000 and 3600000",
		"group.coordinator.rebalance.protocols = \"consumer\"":                                     "classic protocol cannot be disabled",
		"group.consumer.assignors = \"com.example.Mine\"":                                          "expected uniform or range",
		"group.consumer.assignors = \"\"":                                                          "expected uniform or range",
		"group.consumer.migration.policy = \"never\"":                                              "expected bidirectional",
	} {
		file := filepath.Join(t.TempDir(), "node.toml")
		if err := os.WriteFile(file, []byte("[kafka]\n"+text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(Options{File: file}); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestParseOffsetReset(t *testing.T) {
	const refused = -1
	for text, want := range map[string]time.Duration{
		"PT0S": 0, "p1dt2h3m4,5s": 26*time.Hour + 3*time.Minute + 4500*time.Millisecond, "PT1H-1M": 59 * time.Minute, "-PT-1S": time.Second,
		"P999999999999999999D": longestDuration,
		"":                     refused, "P": refused, "PT": refused, "P1DT": refused, "P1W": refused, "P1M": refused, "PT1.5H": refused, "-PT1H": refused,
	} {
		got, err := ParseOffsetReset("by_duration:" + text)
		if (err != nil) != (want == refused) || err == nil && got != (OffsetReset{ResetByDuration, want}) {
			t.Errorf("%q: got %v, %v, want %v", text, got, err, want)
		}
	}
	if _, err := ParseOffsetReset("PT1H"); err == nil {
		t.Error("a duration without by_duration: is accepted")
	}
}

func BenchmarkGroupOf(b *testing.B) {
	l := Layers{Group: map[string]string{ShareAutoOffsetReset: "earliest"}, Static: map[string]string{NumPartitions: "3"}}
	for b.Loop() {
		GroupOf(l)
	}
}
