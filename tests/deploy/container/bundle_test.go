//go:build deploy && linux

package container

import (
	"encoding/json"
	"os"
	"slices"
	"strconv"
	"strings"
)

type object = map[string]any

// writeBundle makes dir a bundle for runc, with a copy of the image. The process has no capabilities and cannot gain any.
func (c *container) writeBundle(dir string) {
	must(c.t, "cp", "--archive", "--link", image.root, dir+"/root")
	must(c.t, "cp", "--archive", "--remove-destination", image.root+"/etc", dir+"/root") // containers edit these files in place
	mounts := []object{{"destination": "/proc", "type": "proc", "source": "proc"}, {"destination": "/dev", "type": "tmpfs", "source": "tmpfs"},
		{"destination": "/dev/pts", "type": "devpts", "source": "devpts", "options": []string{"newinstance"}}}
	for _, m := range append([]string{c.hosts + ":/etc/hosts"}, c.mounts...) {
		source, target, _ := strings.Cut(m, ":")
		mounts = append(mounts, object{"destination": target, "type": "bind", "source": source, "options": []string{"bind"}})
	}
	config := image.Docker.Config
	text, err := json.Marshal(object{
		"ociVersion": "1.0.2",
		"root":       object{"path": "root", "readonly": c.readOnly},
		"hostname":   c.hostname,
		"mounts":     mounts,
		"process": object{"user": c.ids(), "args": slices.Concat(c.entrypoint, c.command), "env": c.env, "cwd": config.WorkingDir,
			"capabilities": object{}, "noNewPrivileges": true},
		"linux": object{"namespaces": []object{{"type": "pid"}, {"type": "mount"}, {"type": "uts"}, {"type": "ipc"}, {"type": "network", "path": c.path()}}},
	})
	if err == nil {
		err = os.WriteFile(dir+"/config.json", text, 0o600)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *container) ids() object {
	ids := object{}
	uid, gid, _ := strings.Cut(strings.Replace(c.user, "root", "0:0", 1), ":")
	for name, text := range map[string]string{"uid": uid, "gid": gid} {
		id, err := strconv.Atoi(text)
		if err != nil {
			c.t.Fatalf("the user %q is not numeric", c.user)
		}
		ids[name] = id
	}
	return ids
}
