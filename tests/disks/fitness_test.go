package disks

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// awaitOutput repeats a command until it succeeds and prints the text.
func (r *rig) awaitOutput(line, text string) {
	r.t.Helper()
	r.await(text, func() error { _, err := r.Expect(r.t.Context(), 0, line, text); return err })
}

// awaitLeading waits until a node leads that many partitions of a topic.
func (r *rig) awaitLeading(node int32, topic string, want int) {
	r.t.Helper()
	r.await("the leaders of "+topic, func() error {
		topics, err := kadm.NewClient(r.client).ListTopics(r.t.Context(), topic)
		led := map[int32]int{}
		for _, p := range topics[topic].Partitions {
			led[p.Leader]++
		}
		if err == nil && (len(led) == 0 || led[-1] > 0 || led[node] != want) {
			return fmt.Errorf("partitions by leader: %v", led)
		}
		return err
	})
}

// A node without [store] hands over tiered partitions, and no election gives them back (F10).
func TestDisksNodeWithoutStore(t *testing.T) {
	section := fmt.Sprintf("[store]\nurl = %q\n", t.TempDir())
	r := start(t, setup{nodes: 3, top: section})
	r.awaitOutput("topic create clicks -p 3 -c remote.storage.enable=true", "created")
	r.do("topic create local -p 3")
	third := r.Nodes[2]
	third.Kill()
	third.SetConfig(func(old string) string { return strings.Replace(old, section, "", 1) })
	third.Restart()
	r.awaitHealthy()
	r.awaitOutput("topic create more -c remote.storage.enable=true --dry-run", "node 3 gets replicas although it cannot read the store")
	r.awaitLeading(3, "clicks", 0)
	if out, err := r.try("partition elect clicks --yes"); err == nil || !strings.Contains(out, "cannot read the store") {
		t.Errorf("the election: %s", out)
	}
	r.do("partition elect local --yes")
	r.awaitLeading(3, "local", 1)
}

// On a crowded disk, the trash does what topic delete has said (F11). A full disk gets no partition that can be elsewhere (F10).
func TestDisksTrashAndPlacement(t *testing.T) {
	r := start(t, setup{nodes: 3, fileSystem: "tmpfs", diskBytes: 1000 * mib, top: "min_free_bytes = 67108864\n"})
	for topic, records := range map[string]int{"small": 1, "large": 120} {
		r.do("topic create " + topic)
		if err := r.write(topic, nil, records, 100_000, within); err != nil {
			t.Fatal(err)
		}
	}
	r.await("a crowded disk", func() error { // the node may give space back at first
		r.Nodes[2].Leave(110 * mib)
		if out := r.do("topic delete large --dry-run"); !strings.Contains(out, "large: this is final") {
			return fmt.Errorf("the plan: %s", out)
		}
		return nil
	})
	if out := r.do("cluster rollback --to-offset 1 --only topics --dry-run"); !strings.Contains(out, "large: this is final") {
		t.Errorf("the plan of a rollback: %s", out)
	}
	if out := r.do("topic delete small large --yes"); !strings.Contains(out, "restore small") || strings.Contains(out, "restore large") {
		t.Fatal(out)
	}
	r.await("the end of the large topic", func() error {
		r.Nodes[2].Leave(110 * mib)
		if out := r.do("topic list --trash"); strings.Contains(out, "large") {
			return fmt.Errorf("the trash: %s", out)
		}
		return nil
	})
	r.do("topic restore small --yes")

	r.Nodes[2].Leave(50 * mib)
	r.awaitOutput("topic create everywhere --dry-run", "node 3 gets replicas although its disk is full")
	r.do("topic create events -p 6 -r 1")
	r.awaitLeading(3, "events", 0)
}
