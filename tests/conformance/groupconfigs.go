package main

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const resGroup = kmsg.ConfigResourceTypeGroupConfig

// ownGroupConfigs returns the values that a broker reports as set on a group.
func (p *probe) ownGroupConfigs(node int32, g string) string {
	var own []string
	for _, c := range p.must(node, 1, describeConfigs(resGroup, g)).(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		if c.Source == kmsg.ConfigSourceGroupConfig {
			own = append(own, c.Name+"="+*c.Value)
		}
	}
	return setSummary(own)
}

// awaitMetadata returns once every broker has applied the changes so far, by creating a topic after them.
func (p *probe) awaitMetadata() {
	p.count["barrier"]++
	p.topic("barrier"+two(int16(p.count["barrier"])), 1)
}

// configuredGroup is a group with settings, given as pairs of name and value. It assigns without delay, so that few answers depend on time.
// Its coordinator knows the settings once a topic has been created.
func (p *probe) configuredGroup(label string, configs ...string) (string, int32) {
	g, c := p.group(label)
	changes := []change{{"consumer.assignment.interval.ms", 0, str("0")}, {"share.assignment.interval.ms", 0, str("0")}}
	for pair := range slices.Chunk(configs, 2) {
		changes = append(changes, change{pair[0], 0, str(pair[1])})
	}
	p.noErrors("group settings", p.must(p.any(), 1, incremental(resGroup, g, changes...)))
	return g, c
}

func init() {
	sweep("configs/group/describe", kmsg.DescribeConfigs, 4, 4, func(p *probe, v int16) {
		g, _ := p.configuredGroup("g", "share.auto.offset.reset", "earliest", "consumer.session.timeout.ms", "50000")
		p.awaitMetadata()
		req := describeConfigs(resGroup, g)
		req.IncludeSynonyms = true
		p.say(p.any(), v, req)
		p.note("a group without settings; an empty name")
		p.say(p.any(), v, describeConfigs(resGroup, p.name("never"), "share.isolation.level", "no.such"))
		p.say(p.any(), v, describeConfigs(resGroup, ""))
	})
	add("configs/group/values", on(kmsg.IncrementalAlterConfigs, 1), func(p *probe) {
		g := p.name("g")
		for _, values := range [][]string{
			{"consumer.session.timeout.ms", "44999", "45000", "60000", "60001", "soon"},
			{"consumer.heartbeat.interval.ms", "4999", "5000", "15000", "15001"},
			{"consumer.assignment.interval.ms", "-1", "0", "15000", "15001"},
			{"share.session.timeout.ms", "44999", "60000", "60001"},
			{"share.heartbeat.interval.ms", "4999", "15000", "15001"},
			{"share.assignment.interval.ms", "0", "15001"},
			{"share.record.lock.duration.ms", "999", "14999", "15000", "60000", "60001"},
			{"share.delivery.count.limit", "1", "2", "10", "11"},
			{"share.partition.max.record.locks", "99", "100", "4000", "4001"},
			{"share.isolation.level", "read_committed", "READ_COMMITTED", ""},
			{"share.renew.acknowledge.enable", "FALSE", "no"},
			{"share.auto.offset.reset", "earliest", "EARLIEST", "none", "by_duration", "by_duration:", "by_duration:PT1H", "by_duration:p1dt2h3m4.5s",
				"by_duration:PT0S", "by_duration:-PT1H", "by_duration:PT-1H", "by_duration:PT1H-1M", "by_duration:P1W", "by_duration:P1M", "by_duration:P",
				"by_duration:P1DT", "by_duration:PT1.5H", "by_duration:1h", "by_duration:P99999D"},
			{"streams.num.standby.replicas", "1"},
			{"group.share.max.size", "1"},
		} {
			for _, value := range values[1:] {
				req := incremental(resGroup, g, change{values[0], 0, str(value)})
				req.ValidateOnly = true
				p.line("%s=%s: %s", values[0], value, codeSet(p.must(p.any(), 1, req)))
			}
		}
	})
	add("configs/group/alter", []need{{kmsg.IncrementalAlterConfigs, 1}, {kmsg.AlterConfigs, 2}, {kmsg.ListConfigResources, 1}}, func(p *probe) {
		g := p.name("g")
		try := func(what string, v int16, req kmsg.Request) {
			p.note("%s", what)
			p.say(p.any(), v, req)
			p.awaitMetadata()
			p.line("set on the group: [%s]", p.ownGroupConfigs(p.other(p.any()), g))
		}
		const limit, level = "share.delivery.count.limit", "share.isolation.level"
		try("set", 1, incremental(resGroup, g, change{limit, 0, str("3")}, change{level, 0, str("read_committed")}))
		list := p.must(p.any(), 1, &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(resGroup)}}).(*kmsg.ListConfigResourcesResponse)
		p.line("listed: %v", slices.ContainsFunc(list.ConfigResources, func(r kmsg.ListConfigResourcesResponseConfigResource) bool { return r.Name == g }))
		try("good and bad together", 1, incremental(resGroup, g, change{limit, 0, str("4")}, change{level, 0, str("x")}))
		try("append", 1, incremental(resGroup, g, change{level, 2, str("x")}))
		try("delete", 1, incremental(resGroup, g, change{limit, 1, nil}))
		try("replace all", 2, &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: resGroup, ResourceName: g,
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: limit, Value: str("7")}}}}})
		p.note("an empty name")
		p.say(p.any(), 1, incremental(resGroup, "", change{limit, 0, str("3")}))
	})
	add("configs/group/default-of-brokers", on(kmsg.IncrementalAlterConfigs, 1), func(p *probe) {
		for _, c := range []change{{"group.consumer.assignment.interval.ms", 0, str("2000")}, {"group.share.assignment.interval.ms", 0, str("-1")},
			{"group.share.assignment.interval.ms", 0, str("15001")}, {"group.share.delivery.count.limit", 0, str("3")}} {
			req := incremental(resBroker, "", c)
			req.ValidateOnly = true
			p.line("%s=%s: %s", c.name, *c.value, codeSet(p.must(p.any(), 1, req)))
		}
	})
	add("configs/group/heartbeat-interval", slices.Concat(cgNeeds, shareNeeds), func(p *probe) {
		g, c := p.configuredGroup("g", "consumer.heartbeat.interval.ms", "7000")
		h, c2 := p.configuredGroup("h", "share.heartbeat.interval.ms", "8000", "share.record.lock.duration.ms", "20000")
		t := p.topic("t", 1)
		a := p.consumer(c, g, "a", nil, t)
		p.converge(a)
		p.line("a stable consumer group: %v", p.until(func() bool { return a.beat().HeartbeatIntervalMillis == 7000 }))
		s := p.sharer(c2, h, "s", t)
		p.line("a stable share group: %v", p.until(func() bool { return s.beat().HeartbeatIntervalMillis == 8000 }))
		p.line("lock duration: %d", s.send(s.fetchReq(0)).(*kmsg.ShareFetchResponse).AcquisitionLockTimeoutMillis)
	})
}
