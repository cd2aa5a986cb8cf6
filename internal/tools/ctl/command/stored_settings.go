package command

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// StoredValue is a value that is set somewhere in a cluster.
type StoredValue struct {
	// Resource is topic/NAME, group/NAME, node/ID or cluster. Place is topic, trash, group, node, file or cluster; file includes a node's environment.
	Resource string `json:"resource"`
	Place    string `json:"place"`
	Name     string `json:"name"`
	Value    string `json:"value"`
	// Effect says what the value will do, or why it does nothing. Remove says how to get rid of it.
	Effect string `json:"effect"`
	Remove string `json:"remove"`
}

// Where describes the place of the value.
func (v *StoredValue) Where() string {
	return v.Resource + map[string]string{"trash": " in the trash", "file": " in its config file"}[v.Place]
}

// Assignment returns name=value for one line of text.
func (v *StoredValue) Assignment() string {
	const longest = 60 // a list of throttled replicas may name thousands
	if len(v.Value) > longest {
		return v.Name + "=" + strings.ToValidUTF8(v.Value[:longest], "") + "..."
	}
	return v.Name + "=" + v.Value
}

// A SettingSelector returns the Effect of a value that is to be listed, and "" for any other.
type SettingSelector func(s *config.Setting, value string, source config.ValueSource) string

// SelectDeferred selects the values that take effect when metadata.EffectiveSettingsVersion is finalized.
func SelectDeferred(s *config.Setting, value string, _ config.ValueSource) string {
	if s.Waits(value) {
		return s.Deferred
	}
	return ""
}

// StoredSettings is a list of values, sorted by name.
type StoredSettings struct {
	Values []StoredValue `json:"values"`
	// Gaps say what could not be read. The list is complete if there are none.
	Gaps []string `json:"gaps"`

	selector SettingSelector
}

// ReadStoredSettings lists the selected values of topics, the trash, the cluster, nodes and their config files. im is the cluster's metadata. If it
// is nil, because the user may not read it, the list has what Kafka's requests show.
func ReadStoredSettings(ctx context.Context, c *metaclient.Client, im *metadata.Image, selector SettingSelector) *StoredSettings {
	st := &StoredSettings{Values: []StoredValue{}, Gaps: []string{}, selector: selector}
	if im != nil {
		st.addImage(im)
	} else {
		st.readTopics(ctx, c)
	}
	st.readNodes(ctx, c, im)
	slices.SortFunc(st.Values, func(a, b StoredValue) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Place, b.Place), cmp.Compare(a.Remove, b.Remove))
	})
	return st
}

func (st *StoredSettings) gap(format string, args ...any) {
	st.Gaps = append(st.Gaps, fmt.Sprintf(format, args...))
}

// add adds a value if it is selected. Settings that this tool does not know are not.
func (st *StoredSettings) add(s *config.Setting, source config.ValueSource, v StoredValue) {
	if s == nil {
		return
	}
	if v.Effect = st.selector(s, v.Value, source); v.Effect != "" {
		st.Values = append(st.Values, v)
	}
}

// addDynamic adds a value that is in the metadata.
func (st *StoredSettings) addDynamic(r metadata.Resource, name, value string) {
	s, source := r.Setting(name)
	v := StoredValue{Resource: "cluster", Place: "cluster", Name: name, Value: value}
	switch source {
	case config.SourceTopic:
		v.Resource, v.Place = "topic/"+r.Name, "topic"
	case config.SourceGroup:
		v.Resource, v.Place = metaclient.Resource{Group: r.Name}.String(), "group"
	case config.SourceBroker:
		v.Resource, v.Place = "node/"+r.Name, "node"
	}
	v.Remove = cli.Ctl("config unset", v.Resource, name).String()
	st.add(s, source, v)
}

func (st *StoredSettings) addImage(im *metadata.Image) {
	for r, values := range im.Configs() {
		if id, err := strconv.ParseInt(r.Name, 10, 32); r.Type == metadata.ResourceBroker && err == nil && im.Broker(int32(id)) == nil {
			continue // the node has left the cluster
		}
		for name, value := range values {
			if r.Type == metadata.ResourceTopic && metadata.IsTrashName(r.Name) {
				st.addTrashed(im, im.Topic(r.Name), name, value)
			} else {
				st.addDynamic(r, name, value)
			}
		}
	}
}

// addTrashed adds a value of a topic in the trash, whose settings can be changed only after it is restored.
func (st *StoredSettings) addTrashed(im *metadata.Image, t *metadata.Topic, name, value string) {
	restore, as := cli.Ctl("topic restore", t.ID), t.FormerName
	if im.Topic(as) != nil {
		as = "restored-" + t.ID.String()
		restore = restore.With("--as", as)
	}
	st.add(config.TopicSetting(name), config.SourceTopic, StoredValue{Resource: "topic/" + t.FormerName, Place: "trash", Name: name, Value: value,
		Remove: restore.String() + " && " + cli.Ctl("config unset", "topic/"+as, name).String()})
}

// readTopics adds the values of the topics whose settings the user may read.
func (st *StoredSettings) readTopics(ctx context.Context, c *metaclient.Client) {
	topics, unread, err := c.OwnTopicSettings(ctx)
	for topic, values := range topics {
		for name, value := range values {
			st.addDynamic(metadata.Resource{Type: metadata.ResourceTopic, Name: topic}, name, value)
		}
	}
	switch {
	case err != nil:
		st.gap("the settings of topics (%v)", err)
	case unread > 0:
		st.gap("the settings of %s, which you may not read", cli.Plural(unread, "topic"))
	}
	v, known := c.Visibility(ctx)
	if !known || v.TopicsFiltered {
		st.gap("topics that you may not see, also in the trash")
	}
	if trash, err := c.Trash(ctx); err != nil || len(trash.Topics) > 0 {
		st.gap("the settings of topics in the trash, which only %s shows", metaclient.MetadataTopic)
	}
}

// readNodes adds the values in the config files of the nodes and, without an image, those that were set for nodes and the cluster.
func (st *StoredSettings) readNodes(ctx context.Context, c *metaclient.Client, im *metadata.Image) {
	m, err := c.BrokerMetadata(ctx)
	if err != nil {
		st.gap("the settings of nodes (%v)", metaclient.Explain("list nodes", err))
		return
	}
	ids := append(m.Brokers.NodeIDs(), c.FencedNodes(ctx)...)
	var resources []metaclient.Resource
	if im == nil {
		resources = append(resources, metaclient.Resource{Cluster: true})
	} else {
		for n := range im.Nodes() {
			ids = append(ids, n.ID)
		}
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		resources = append(resources, metaclient.Resource{Node: id})
	}
	ctx, cancel := context.WithTimeout(ctx, 3*metaclient.NodeProbeTimeout) // a silent node must not use up the time of the command
	defer cancel()
	found, errs := make([][]metaclient.ResourceConfig, len(resources)), make([]error, len(resources))
	var wg sync.WaitGroup
	for i, r := range resources {
		wg.Go(func() { found[i], errs[i] = c.Configs(ctx, r) })
	}
	wg.Wait()
	for i, r := range resources {
		if errs[i] != nil {
			st.gap("the settings of %s (%v)", r, errs[i])
			continue
		}
		for _, v := range found[i][0].Values {
			if im == nil && v.Own && v.Value != nil {
				st.addDynamic(metadata.Resource{Type: metadata.ResourceBroker, Name: BrokerName(r)}, v.Name, *v.Value)
			}
			st.addFile(r, &v)
		}
	}
}

// BrokerName returns the name of a node or of the cluster in the metadata.
func BrokerName(r metaclient.Resource) string {
	if r.Cluster {
		return ""
	}
	return strconv.Itoa(int(r.Node))
}

// addFile adds the value in a node's config file, if there is one. It counts even if another value overrides it, which may be removed next.
func (st *StoredSettings) addFile(node metaclient.Resource, v *metaclient.ConfigValue) {
	s := config.BrokerSetting(v.Name)
	if s == nil || v.File == nil || v.FileName != v.Name || v.Name == "process.roles" { // nodes show their roles as if they were in the file
		return
	}
	remove := fmt.Sprintf("delete it from the config file or environment of node %d, and restart the node", node.Node)
	if s.Deferred != "" {
		remove += "; or override it: " + cli.Ctl("config set", node, v.Name+"="+*s.Default).String()
	}
	st.add(s, config.SourceStatic, StoredValue{Resource: node.String(), Place: "file", Name: v.Name, Value: *v.File, Remove: remove})
}
