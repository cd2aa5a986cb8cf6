package kafkaenv

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// volumePlaces are where Compose files mount the volume for the data of other images, and of this one.
var volumePlaces = []string{"/bitnami", "/bitnami/kafka", "/bitnami/kafka/data", "/kafka", "/kafka/data", "/tmp/kafka-logs", "/tmp/kraft-combined-logs",
	"/var/lib/chronik", "/var/lib/chronik/data", "/var/lib/kafka"}

// ownSubdirectory holds the data on such a volume, which may have other files.
const ownSubdirectory = "chronik"

// subdirectory returns this node's directory on a volume. Brokers of wurstmeister's and Debezium's images can share the one at /kafka.
func (t *translation) subdirectory(volume string) string {
	dir := path.Join(volume, ownSubdirectory)
	if !strings.HasPrefix(volume, "/kafka") {
		return dir
	}
	v := t.settings["node.id"].or(t.settings["broker.id"]).or(lookup(t.container.Environ, "NODE_ID")).or(lookup(t.container.Environ, "BROKER_ID"))
	id, err := strconv.ParseUint(v.value, 10, 31)
	if err != nil || id == 1 {
		return dir
	}
	return fmt.Sprintf("%s-%d", dir, id)
}

// mount is a line of /proc/self/mountinfo.
type mount struct {
	point, root string // root is the directory's path in its own file system
	lasting     bool   // it can be written, and nothing shows that it ends with the container
}

var (
	mountLine = regexp.MustCompile(`(?m)^\S+ \S+ \S+ (\S+) (\S+) (r[ow])\b.* - (\S+)`)
	// disposable matches the roots of anonymous volumes and of Kubernetes' emptyDir.
	disposable = regexp.MustCompile(`/[0-9a-f]{64}/_data$|kubernetes\.io~empty-dir`)
	storedID   = regexp.MustCompile(`(?m)^node\.id=(\d+)\ndisk\.id=`)
)

// mounts returns the mounts by their points. A system without the list has none, and those of a host are no volumes.
func (c Container) mounts() (map[string]mount, error) {
	if !c.inImage() {
		return nil, nil
	}
	text, err := c.readFile("/proc/self/mountinfo")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot list the volumes: %w; name the data directory in KAFKA_LOG_DIRS", err)
	}
	all := map[string]mount{}
	for _, m := range mountLine.FindAllStringSubmatch(string(text), -1) {
		all[m[2]] = mount{point: m[2], root: m[1], lasting: m[3] == "rw" && m[4] != "tmpfs" && !disposable.MatchString(m[1])}
	}
	return all, nil
}

// covering returns the mount that holds a directory, or the zero value if that is the container's own file system.
func covering(mounts map[string]mount, dir string) mount {
	for dir = path.Join("/", dir); dir != "/"; dir = path.Dir(dir) {
		if m, ok := mounts[dir]; ok {
			return m
		}
	}
	return mount{}
}

// find returns the first path that matches one of the patterns below dir, or "".
func (c Container) find(dir string, patterns ...string) string {
	for _, pattern := range patterns {
		if found, _ := fs.Glob(c.Files, path.Join("/", dir, pattern)[1:]); len(found) > 0 { // a malformed name matches nothing
			return "/" + found[0]
		}
	}
	return ""
}

// storedNode returns the id of the Chronik node that a directory belongs to, or "". The start reports a file that cannot be read.
func (c Container) storedNode(dir string) string {
	text, _ := c.readFile(path.Join("/", dir, "meta.properties"))
	if m := storedID.FindSubmatch(text); m != nil {
		return string(m[1])
	}
	return ""
}

// followVolume chooses the data directory if no variable names it. wish is the directory that a file names, or "". Chronik's data wins,
// then a wish that is on a volume, then the volume of another image.
func (t *translation) followVolume(wish string) (string, error) {
	c := t.container
	mounts, err := c.mounts()
	if err != nil {
		return "", err
	}
	var volumes []string
	places := []string{defaultDataDir, path.Join(defaultDataDir, ownSubdirectory)}
	if wish != "" {
		places = append(places, path.Clean(wish))
	}
	for _, p := range volumePlaces {
		if m, ok := mounts[p]; ok {
			places = append(places, p, path.Join(p, "data"), t.subdirectory(p))
			if m.lasting { // it replaces the volumes around it
				volumes = append(slices.DeleteFunc(volumes, func(outer string) bool { return strings.HasPrefix(p, outer+"/") }), p)
			}
		}
	}
	// A directory of the host cannot be told from an anonymous volume of every engine, so only these signs settle on the default.
	if m := covering(mounts, defaultDataDir); m.lasting && (m.point != defaultDataDir || m.root == "/" || strings.HasSuffix(m.root, "/_data")) {
		volumes = nil
	}
	used := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(places))), func(dir string) bool {
		return c.storedNode(dir) == "" && c.find(dir, "wal/meta.properties", "genesis.json", "founding.json") == ""
	})
	switch {
	case len(used) > 1:
		return "", fmt.Errorf("%s each hold data of Chronik; name the one to use in KAFKA_LOG_DIRS", strings.Join(used, " and "))
	case len(used) == 1:
		if used[0] == defaultDataDir && len(volumes) > 0 {
			t.note("the volume at %s is not used, because %s already holds data; if that is an anonymous volume, it is lost with the container: stop the node, and move its files to %s",
				volumes[0], defaultDataDir, t.subdirectory(volumes[0]))
		}
		return used[0], nil
	case wish != "" && covering(mounts, wish).lasting:
		return wish, nil
	case len(volumes) == 0:
		return defaultDataDir, nil
	case len(volumes) > 1:
		return "", fmt.Errorf("the volumes at %s could each be meant for the data; name a directory on one of them in KAFKA_LOG_DIRS", strings.Join(volumes, " and "))
	}
	return c.onVolume(volumes[0], t.subdirectory(volumes[0]))
}

// onVolume returns dir if a new node can use it on a volume.
func (c Container) onVolume(volume, dir string) (string, error) {
	for _, name := range kafkaFiles {
		if found := c.find(volume, name, "*/"+name, "*/*/"+name, "kafka/*/*/"+name); found != "" {
			return "", kafkaDataError(path.Dir(found), name)
		}
	}
	if !c.Writable(dir) && !c.Writable(volume) {
		return "", fmt.Errorf("the container's user cannot write to the volume at %s; give it to that user (chown 1000:1000 for the default one), "+
			"run the container as its owner, or mount a new volume at %s instead", volume, defaultDataDir)
	}
	return dir, nil
}
