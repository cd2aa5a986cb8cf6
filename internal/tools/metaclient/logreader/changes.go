package logreader

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// FieldChange is a changed field of an entity. An empty Before or After means that the field did not exist.
type FieldChange struct {
	Field         string `json:"field"`
	Before, After string `json:",omitempty"`
}

// MarshalJSON writes the values as JSON.
func (f FieldChange) MarshalJSON() ([]byte, error) {
	out := struct {
		Field  string          `json:"field"`
		Before json.RawMessage `json:"before,omitempty"`
		After  json.RawMessage `json:"after,omitempty"`
	}{f.Field, json.RawMessage(f.Before), json.RawMessage(f.After)}
	return json.Marshal(out)
}

// EntityChange is a change of one entity.
type EntityChange struct {
	Key string `json:"key"`
	// Op is "+", "-" or "~" for added, removed and changed.
	Op     string        `json:"op"`
	Fields []FieldChange `json:"fields"`
}

// DiffImages returns the differences between two images by field. Added and removed entities contain all their fields.
func DiffImages(before, after *metadata.Image) []EntityChange {
	return ByField(metadata.Diff(before, after))
}

// ByField returns the fields in which the entities differ.
func ByField(changes []metadata.Change) []EntityChange {
	out := make([]EntityChange, 0, len(changes))
	for _, c := range changes {
		op := "~"
		switch {
		case c.Before == nil:
			op = "+"
		case c.After == nil:
			op = "-"
		}
		out = append(out, EntityChange{Key: c.Key, Op: op, Fields: diffFields(c.Before, c.After)})
	}
	return out
}

// diffFields compares two JSON objects, in the order of their fields.
func diffFields(before, after []byte) []FieldChange {
	oldNames, oldValues := objectFields(before)
	newNames, newValues := objectFields(after)
	var out []FieldChange
	for _, n := range oldNames {
		if b, a := oldValues[n], newValues[n]; b != a {
			out = append(out, FieldChange{Field: n, Before: b, After: a})
		}
	}
	for _, n := range newNames {
		if _, ok := oldValues[n]; !ok {
			out = append(out, FieldChange{Field: n, After: newValues[n]})
		}
	}
	return out
}

// objectFields returns the names of the fields of a JSON object in order, and their values as compact JSON.
func objectFields(b []byte) ([]string, map[string]string) {
	values := map[string]string{}
	var names []string
	dec := json.NewDecoder(bytes.NewReader(b))
	if t, err := dec.Token(); err != nil || t != json.Delim('{') {
		return nil, values
	}
	for dec.More() {
		t, err := dec.Token()
		name, ok := t.(string)
		var raw json.RawMessage
		if err != nil || !ok || dec.Decode(&raw) != nil {
			return names, values
		}
		var compact bytes.Buffer
		if json.Compact(&compact, raw) != nil {
			return names, values
		}
		names = append(names, name)
		values[name] = compact.String()
	}
	return names, values
}

// Brief describes an added or removed entity on one line, with the fields that add information to its key.
func (c EntityChange) Brief() string {
	var parts []string
	named := strings.HasPrefix(c.Key, "partition/") || strings.HasPrefix(c.Key, "topic/")
	for _, f := range c.Fields {
		if named && (f.Field == "topic" || f.Field == "partition" || f.Field == "name") {
			continue
		}
		v := f.After
		if c.Op == "-" {
			v = f.Before
		}
		switch v {
		case "", "[]", "{}", `""`, "false", "null":
			continue
		}
		parts = append(parts, f.Field+"="+v)
	}
	return strings.Join(parts, " ")
}

// ClientAddress returns the address for clients: of the listener kafka, else of the first listener that is not used between nodes.
func ClientAddress(endpoints []metadata.Endpoint) string {
	for _, ep := range endpoints {
		if ep.Listener == metadata.ListenerKafka {
			return net.JoinHostPort(ep.Host, strconv.Itoa(int(ep.Port)))
		}
	}
	for _, ep := range endpoints {
		if ep.Listener != metadata.ListenerWAL && ep.Listener != metadata.ListenerRaft {
			return net.JoinHostPort(ep.Host, strconv.Itoa(int(ep.Port)))
		}
	}
	return ""
}

// Describe describes an event on one line.
func Describe(e Entry) string {
	switch ev := e.Event.(type) {
	case *metadata.ClusterFounded:
		return fmt.Sprintf("cluster %s founded by %d members", ev.ClusterID, len(ev.Founders))
	case *metadata.VotersChanged:
		return "voters are " + voterList(ev.Voters)
	case *metadata.BrokerRegistered:
		addr := ""
		if a := ClientAddress(ev.Endpoints); a != "" {
			addr = " at " + a
		}
		return fmt.Sprintf("broker %d registered%s, epoch %d", ev.BrokerID, addr, ev.BrokerEpoch)
	case *metadata.BrokerFenced:
		return fmt.Sprintf("broker %d fenced", ev.BrokerID)
	case *metadata.BrokerUnfenced:
		return fmt.Sprintf("broker %d unfenced", ev.BrokerID)
	case *metadata.BrokerStopping:
		return fmt.Sprintf("broker %d is shutting down", ev.BrokerID)
	case *metadata.BrokerUnregistered:
		return fmt.Sprintf("broker %d unregistered", ev.BrokerID)
	case *metadata.TopicCreated:
		if ev.Mirror != nil {
			return fmt.Sprintf("topic %s created by mirror %s, %s", ev.Name, ev.Mirror.MirrorName, cli.Plural(len(ev.Partitions), "partition"))
		}
		return fmt.Sprintf("topic %s created, %s", ev.Name, cli.Plural(len(ev.Partitions), "partition"))
	case *metadata.TopicDeleted:
		return fmt.Sprintf("topic %s deleted", ev.Name)
	case *metadata.TopicTrashed:
		return fmt.Sprintf("topic %s deleted, can be restored", ev.Name)
	case *metadata.TopicRestored:
		return fmt.Sprintf("topic %s restored", ev.Name)
	case *metadata.TombstonesPurged:
		return cli.Plural(len(ev.TopicIDs), "tombstone") + " purged"
	case *metadata.PartitionsAdded:
		return fmt.Sprintf("topic %s grew by %s to %d", ev.Name, cli.Plural(len(ev.Partitions), "partition"), int(ev.First)+len(ev.Partitions))
	case *metadata.AssignPartition:
		return fmt.Sprintf("%s-%d assigned to %v", ev.Name, ev.Partition, ev.Replicas)
	case *metadata.SetLeader:
		if ev.Leader < 0 {
			return fmt.Sprintf("%s-%d has no leader", ev.Name, ev.Partition)
		}
		if ev.Unclean {
			return fmt.Sprintf("%s-%d is led by %d, epoch %d, after an unclean election", ev.Name, ev.Partition, ev.Leader, ev.LeaderEpoch)
		}
		return fmt.Sprintf("%s-%d is led by %d, epoch %d", ev.Name, ev.Partition, ev.Leader, ev.LeaderEpoch)
	case *metadata.UpdateISR:
		return fmt.Sprintf("%s-%d in sync: %v", ev.Name, ev.Partition, ev.ISR)
	case *metadata.ConfigChanged:
		return describeConfig(ev)
	case *metadata.NodeAdded:
		return fmt.Sprintf("node %d added", ev.NodeID)
	case *metadata.NodeChanged:
		return describeNode(ev)
	case *metadata.DiskReplaced:
		return fmt.Sprintf("node %d has a new disk", ev.NodeID)
	case *metadata.NodeRemoved:
		return fmt.Sprintf("node %d removed", ev.NodeID)
	case *metadata.ProducerIDsAllocated:
		return fmt.Sprintf("producer ids %d to %d for broker %d", ev.First, ev.Next-1, ev.BrokerID)
	case *metadata.VersionFinalized:
		return fmt.Sprintf("metadata.version %d finalized", ev.MetadataVersion)
	case *metadata.UserChanged:
		if len(ev.Credentials) == 0 {
			return fmt.Sprintf("user %s deleted", ev.Name)
		}
		return fmt.Sprintf("password of user %s set", ev.Name)
	case *metadata.DigestsReplaced:
		return "digests of passwords replaced; earlier hashes are hidden"
	case *metadata.ACLsChanged:
		return describeACLs(ev)
	case *metadata.OperationStarted:
		if ev.Node >= 0 {
			return fmt.Sprintf("operation %d started: %s %d", ev.ID, ev.Kind, ev.Node)
		}
		return fmt.Sprintf("operation %d started: %s", ev.ID, ev.Kind)
	case *metadata.OperationEnded:
		return fmt.Sprintf("operation %d ended: %s", ev.ID, ev.State)
	}
	if text := cmp.Or(describeRestore(e.Event), describeMirror(e.Event), describeStore(e.Event)); text != "" {
		return text
	}
	if e.Err != nil {
		return e.Err.Error()
	}
	switch e.Type {
	case "epoch-start":
		return fmt.Sprintf("controller epoch %d starts", e.Epoch)
	case "image-hash":
		return "hash of the image so far"
	case "noop":
		return "no change: the controller makes sure that it still leads"
	}
	return ""
}

// Former returns the topic that an event restores from the trash or deletes permanently, with the name that it had for clients; else nil.
func (s *Step) Former() *metadata.Topic {
	var t *metadata.Topic
	switch ev := s.Entry.Event.(type) {
	case *metadata.TopicRestored:
		t = s.Before.TopicByID(ev.TopicID)
	case *metadata.TopicDeleted:
		t = s.Before.TopicByID(ev.TopicID)
	}
	if t == nil || !t.InTrash() {
		return nil
	}
	return t
}

func describeNode(ev *metadata.NodeChanged) string {
	state := "in normal use"
	switch {
	case ev.Leaving:
		state = "leaving"
	case ev.Draining && ev.Cordoned:
		state = "cordoned and draining"
	case ev.Draining:
		state = "draining"
	case ev.Cordoned:
		state = "cordoned"
	}
	return fmt.Sprintf("node %d is %s", ev.NodeID, state)
}

func describeConfig(ev *metadata.ConfigChanged) string {
	name := ev.Name
	if name == "" {
		name = "all"
	}
	out := fmt.Sprintf("%s %s:", ev.Resource, name)
	const shown = 3
	n := 0
	for _, k := range sortedNames(ev.Set) {
		if n++; n <= shown {
			out += fmt.Sprintf(" %s=%s", k, ev.Set[k])
		}
	}
	for _, k := range ev.Remove {
		if n++; n <= shown {
			out += " unset " + k
		}
	}
	if n > shown {
		out += fmt.Sprintf(" and %d more", n-shown)
	}
	return out
}

func voterList(voters []metadata.Voter) string {
	ids := make([]int32, len(voters))
	for i, v := range voters {
		ids[i] = v.NodeID
	}
	return fmt.Sprint(ids)
}

func sortedNames(m map[string]string) []string {
	names := make([]string, 0, len(m))
	for n := range m {
		names = append(names, n)
	}
	slices.Sort(names)
	return names
}

func describeACLs(ev *metadata.ACLsChanged) string {
	text := "ACLs changed"
	if !ev.MirrorID.IsZero() {
		text += " by a mirror"
	}
	for _, e := range ev.Add {
		text += ", created: " + metaclient.ACLText(metadata.ACL{ACLPattern: ev.ACLPattern, ACLEntry: e})
	}
	for _, e := range ev.Remove {
		if slices.Contains(ev.Add, e) { // a user has taken it over from a mirror
			continue
		}
		text += ", deleted: " + metaclient.ACLText(metadata.ACL{ACLPattern: ev.ACLPattern, ACLEntry: e})
	}
	return text
}
