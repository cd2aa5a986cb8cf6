package store

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// rewound stops a cluster of one node while fn changes its disk and its folder in the store.
func (r *rig) rewound(fn func(disk, folder string)) {
	folder := r.folder()
	r.killAll()
	fn(r.Nodes[0].Dir, folder)
	r.Nodes[0].Restart()
}

func (r *rig) copyInto(to, from string) {
	r.must(os.MkdirAll(to, 0o700))
	r.must(exec.Command("cp", "-a", from+"/.", to).Run())
}

// Two copies of a cluster and of its store each take a backup 2. The stores are then merged and claimed.
func TestBackupsWithTheSameNumber(t *testing.T) {
	long(t, "restarts a cluster three times, and starts two more")
	old, saved := startForRestore(t, setup{}), t.TempDir()
	take := func(value string) (id string) {
		old.put(old.client, "orders", 0, value)
		_, id, _ = strings.Cut(old.want(0, "backup now -o json"), `"id": "`)
		id, _, _ = strings.Cut(id, `"`)
		return id
	}
	old.create("orders", 1)
	old.put(old.client, "orders", 0, "a")
	old.await(0, "backup verify 1") // it follows the first topic
	old.rewound(func(disk, folder string) {
		old.copyInto(filepath.Join(saved, "disk"), disk)
		old.copyInto(filepath.Join(saved, "store"), folder)
	})
	first := take("b")
	old.rewound(func(disk, folder string) {
		old.must(os.RemoveAll(disk))
		old.copyInto(disk, filepath.Join(saved, "disk"))
		old.must(os.Rename(folder, filepath.Join(saved, "other")))
		old.copyInto(folder, filepath.Join(saved, "store"))
	})
	second := take("c")
	old.rewound(func(_, folder string) { old.copyInto(folder, filepath.Join(saved, "other")) })
	old.want(0, "store claim --yes", "Backup 3, the newest complete one of the adopted")

	from := " --from " + old.dir
	old.want(0, "backup list", first, second, "renumbered")
	old.want(0, "backup list"+from, first, second)
	for _, command := range []string{"backup keep 2", "backup verify 2", "backup verify 2" + from, "backup verify" + from} {
		old.want(cli.ExitFailed, command, "Give an id", first, second)
	}
	old.want(0, "backup keep --for 1h", "Backup 2 of")
	old.want(0, "backup keep "+second, "Backup 2 of")
	old.want(0, "backup keep "+first, "Backup 3 of")
	old.want(0, "backup verify 3", "Intact", first)
	for _, id := range []string{first, second} {
		old.want(0, "backup verify -o json "+id+from, id)
	}
	old.killAll()

	for id, want := range map[string]string{first: "0=a 1=b 2=new", second: "0=a 1=c 2=new"} {
		r := startForRestore(t, setup{})
		r.want(cli.ExitFailed, "backup restore --yes"+from, "Give an id", first, second)
		r.want(cli.ExitFailed, "backup restore 2 --yes"+from, "Give an id", first, second)
		r.want(cli.ExitFailed, "backup restore 3 --yes"+from, "needs its id")
		r.want(0, "backup restore --yes "+id+from, "Restored backup 2")
		r.has("orders", 0, want)
		r.killAll()
	}
}
