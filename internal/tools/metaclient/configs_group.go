package metaclient

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// ConfiguredGroups returns the names of the groups that have settings, sorted.
func (c *Client) ConfiguredGroups(ctx context.Context) ([]string, error) {
	req := &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}}
	resp, err := req.RequestWith(ctx, c.kafka)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, Explain("list the groups that have settings", err)
	}
	var names []string
	for _, r := range resp.ConfigResources {
		if r.Type == int8(kmsg.ConfigResourceTypeGroupConfig) { // version 0 lists client metrics instead
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// groupConfigs reads the settings of groups, which kadm cannot.
func (c *Client) groupConfigs(ctx context.Context, groups []string) (kadm.ResourceConfigs, error) {
	req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true}
	for _, g := range groups {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g})
	}
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, Explain("read the settings of groups", err)
	}
	var all kadm.ResourceConfigs
	for _, r := range resp.Resources {
		found := kadm.ResourceConfig{Name: r.ResourceName, Err: kerr.ErrorForCode(r.ErrorCode)}
		if r.ErrorCode == kerr.InvalidRequest.Code && deref(r.ErrorMessage) != "" { // the cluster has no settings of groups
			return nil, cli.Failf("read the settings of group/%s: %s", r.ResourceName, *r.ErrorMessage)
		}
		for _, v := range r.Configs {
			cfg := kadm.Config{Key: v.Name, Value: v.Value, Sensitive: v.IsSensitive, Source: v.Source}
			for _, s := range v.ConfigSynonyms {
				cfg.Synonyms = append(cfg.Synonyms, kadm.ConfigSynonym{Key: s.Name, Value: s.Value, Source: s.Source})
			}
			found.Configs = append(found.Configs, cfg)
		}
		all = append(all, found)
	}
	return all, nil
}

// alterGroupConfigs changes the settings of a group, which kadm cannot.
func (c *Client) alterGroupConfigs(ctx context.Context, group string, changes []kadm.AlterConfig, validateOnly bool) (kadm.AlterConfigsResponses, error) {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	for _, ch := range changes { // kadm numbers the operations as Kafka does
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: ch.Name, Op: kmsg.IncrementalAlterConfigOp(ch.Op), Value: ch.Value})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}, ValidateOnly: validateOnly}
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	var all kadm.AlterConfigsResponses
	for _, r := range resp.Resources {
		all = append(all, kadm.AlterConfigsResponse{Name: r.ResourceName, Err: kerr.ErrorForCode(r.ErrorCode), ErrMessage: deref(r.ErrorMessage)})
	}
	return all, nil
}
