package kafkaserver

import (
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.DescribeConfigs, min: 1, max: 4}, (*adminAPIs).handleDescribeConfigs)
}

// handleDescribeConfigs lists the settings of topics, groups and this broker, with their effective values and sources.
func (h *adminAPIs) handleDescribeConfigs(r *request, req *kmsg.DescribeConfigsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeConfigsResponse()
	im := h.image()
	for i := range req.Resources {
		want := &req.Resources[i]
		res := kmsg.NewDescribeConfigsResponseResource()
		res.ResourceType, res.ResourceName = want.ResourceType, want.ResourceName
		message := "" // Kafka sends an empty message rather than none
		configs, err := h.describe(im, want)
		if r.conn == nil || !chronikapi.IsClient(r.conn.soft.name) {
			configs = slices.DeleteFunc(configs, unsetThrottle)
		}
		if err == nil {
			res.Configs = present(configs, req)
		} else if res.ErrorCode = errorCode(err); res.ErrorCode != kerr.UnknownTopicOrPartition.Code {
			message = *errorText(err)
		}
		res.ErrorMessage = &message
		resp.Resources = append(resp.Resources, res)
	}
	return resp
}

// described is a setting with its effective value, and with all values that apply to it in order of precedence.
type described struct {
	setting *config.Setting
	value   *string
	source  config.ValueSource
	values  []config.Value
	fixed   bool // cannot be changed at runtime
}

// unsetThrottle reports whether Kafka leaves a setting out.
func unsetThrottle(d described) bool {
	return d.source == config.SourceDefault && slices.Contains([]string{config.LeaderThrottledRate, config.FollowerThrottledRate,
		"replica.alter.log.dirs.io.max.bytes.per.second"}, d.setting.Name)
}

func (h *adminAPIs) describe(im *metadata.Image, want *kmsg.DescribeConfigsRequestResource) ([]described, error) {
	var all []described
	switch want.ResourceType {
	case kmsg.ConfigResourceTypeTopic:
		if err := metadata.CheckTopicName(want.ResourceName); err != nil {
			return nil, err
		}
		if im.ClientTopic(want.ResourceName) == nil && want.ResourceName != metadata.MetadataTopic {
			return nil, kerr.UnknownTopicOrPartition
		}
		all = describeTopic(im, h.layers(im, want.ResourceName))
	case kmsg.ConfigResourceTypeGroupConfig:
		if err := controller.CheckGroupResource(im, want.ResourceName); err != nil {
			return nil, err
		}
		all = describeGroupSettings(controller.GroupLayers(im, h.given, h.nodeID, want.ResourceName))
	case kmsg.ConfigResourceTypeBroker:
		if want.ResourceName == "" {
			all = describeDefaults(im)
			break
		}
		id, err := strconv.ParseInt(want.ResourceName, 10, 32)
		if err != nil {
			return nil, &controller.Refusal{Reason: controller.ErrInvalidRequest, Message: "Broker id must be an integer, but it is: " + want.ResourceName}
		}
		if int32(id) != h.nodeID {
			return nil, &controller.Refusal{Reason: controller.ErrInvalidRequest, Message: "Unexpected broker id, expected " +
				strconv.Itoa(int(h.nodeID)) + " or empty string, but received " + want.ResourceName}
		}
		all = describeBroker(h.shownLayers(im))
	case kmsg.ConfigResourceTypeBrokerLogger:
		level, err := h.logLevel(want.ResourceName)
		if err != nil {
			return nil, err
		}
		all = describeLoggers(level.Level())
	default:
		return nil, &controller.Refusal{Reason: controller.ErrInvalidRequest, Message: "Unsupported resource type: " + want.ResourceType.String()}
	}
	if len(want.ConfigNames) == 0 {
		return all, nil
	}
	return slices.DeleteFunc(all, func(d described) bool { return !slices.Contains(want.ConfigNames, d.setting.Name) }), nil
}

func describeTopic(im *metadata.Image, layers config.Layers) []described {
	table := config.TopicSettings()
	all := make([]described, 0, len(table))
	for i := range table {
		if value, source := config.Topic(&table[i], layers); listsTopicSetting(im, &table[i], source) {
			all = append(all, described{setting: &table[i], value: value, source: source, values: config.TopicValues(&table[i], layers)})
		}
	}
	return all
}

// listsTopicSetting reports whether responses contain a setting. Kafka lacks backup.enable, so it is listed only where it can matter.
func listsTopicSetting(im *metadata.Image, s *config.Setting, source config.ValueSource) bool {
	return s.Name != config.BackupEnable || source == config.SourceTopic || im.Store() != nil
}

func describeGroupSettings(layers config.Layers) []described {
	table := config.GroupSettings()
	all := make([]described, len(table))
	for i := range table {
		value, source := config.GroupValue(&table[i], layers)
		all[i] = described{setting: &table[i], value: value, source: source, values: config.GroupValues(&table[i], layers)}
	}
	return all
}

// listedBrokerSettings returns the broker settings to describe. Unsupported ones are included where they are set, so that tools find the
// values that they have written.
func listedBrokerSettings(layers config.Layers) []config.Setting {
	table := slices.Clip(config.BrokerSettings())
	for _, s := range config.UnsupportedSettings() {
		if v, _ := config.Broker(&s, layers); v != nil {
			table = append(table, s)
		}
	}
	return table
}

func describeBroker(layers config.Layers) []described {
	table := listedBrokerSettings(layers)
	all := make([]described, len(table))
	for i := range table {
		value, source := config.Broker(&table[i], layers)
		all[i] = described{setting: &table[i], value: value, source: source, values: config.BrokerValues(&table[i], layers), fixed: table[i].ReadOnly}
	}
	return all
}

// describeDefaults lists only the settings that were changed at runtime for all brokers.
func describeDefaults(im *metadata.Image) []described {
	var all []described
	set := im.Config(metadata.ResourceBroker, "")
	table := listedBrokerSettings(config.Layers{Default: set})
	for i := range table {
		if v, ok := set[table[i].Name]; ok {
			values := []config.Value{{Name: table[i].Name, Text: &v, Source: config.SourceBrokerDefault}}
			all = append(all, described{&table[i], &v, config.SourceBrokerDefault, values, table[i].ReadOnly})
		}
	}
	return all
}

// present converts the settings to the response format, with the details that the request asks for.
func present(all []described, req *kmsg.DescribeConfigsRequest) []kmsg.DescribeConfigsResponseResourceConfig {
	configs := make([]kmsg.DescribeConfigsResponseResourceConfig, len(all))
	for i, d := range all {
		c := kmsg.NewDescribeConfigsResponseResourceConfig()
		c.Name, c.Value, c.ReadOnly = d.setting.Name, d.value, d.fixed
		c.Source, c.ConfigType = kmsg.ConfigSource(d.source), configType(d.setting.Type)
		if req.IncludeSynonyms {
			for _, v := range d.values {
				syn := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
				syn.Name, syn.Value, syn.Source = v.Name, v.Text, kmsg.ConfigSource(v.Source)
				c.ConfigSynonyms = append(c.ConfigSynonyms, syn)
			}
		}
		if req.IncludeDocumentation {
			c.Documentation = &d.setting.Doc
		}
		configs[i] = c
	}
	return configs
}
