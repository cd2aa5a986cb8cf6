//go:build deploy

package chart

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// container is the only container of a pod, with its file system.
type container struct {
	containerSpec
	pod             podObject
	api             *controlPlane
	objects         string // the path of the namespace in the API
	root            string
	disk, diskMount string // the persistent volume outside and inside
	link            link
}

// enter is the script that runs a command in a container. Its arguments are the host name, the root, the disk, where that is mounted,
// and the command.
const enter = `hostname "$1" && mount --bind "$2" "$2" && mount -t proc proc "$2/proc" && mount --bind "$3" "$2$4" &&
mount -o remount,bind,ro "$2" && shift 4 && exec setpriv --no-new-privs "$@"`

// command returns a program of the image that runs in the container, with its variables and those in extra.
func (c *container) command(extra []string, program string, args ...string) *exec.Cmd {
	s := c.pod.Spec.SecurityContext
	return exec.Command("ip", slices.Concat(
		[]string{"netns", "exec", c.link.name, "unshare", "--uts", "sh", "-c", enter, "sh", c.pod.Spec.Hostname, c.root, c.disk, c.diskMount, "env", "-i"},
		c.environment(), extra,
		[]string{"/usr/sbin/chroot", fmt.Sprintf("--userspec=+%d:+%d", s.RunAsUser, s.RunAsGroup), "--groups=+" + strconv.Itoa(s.FSGroup), c.root, program}, args)...)
}

// environment returns the container's variables. Those of Services are set whatever enableServiceLinks says.
func (c *container) environment() []string {
	all := []string{"PATH=/bin"}
	for _, service := range []string{"KUBERNETES", "KAFKA", "CHRONIK", "CHRONIK_NODES", "CHRONIK_KAFKA", "CHRONIK_HTTP", "CHRONIK_PEERS", "CHRONIK_TLS"} {
		for _, rest := range []string{"SERVICE_HOST=10.96.0.9", "SERVICE_PORT=9092", "SERVICE_PORT_KAFKA=9092", "PORT=tcp://10.96.0.9:9092",
			"PORT_9092_TCP=tcp://10.96.0.9:9092", "PORT_9092_TCP_PROTO=tcp", "PORT_9092_TCP_PORT=9092", "PORT_9092_TCP_ADDR=10.96.0.9"} {
			all = append(all, service+"_"+rest)
		}
	}
	fields := map[string]string{"metadata.name": c.pod.Metadata.Name}
	for name, value := range c.pod.Metadata.Labels {
		fields["metadata.labels['"+name+"']"] = value
	}
	var earlier []string
	for _, e := range c.Env {
		value := strings.NewReplacer(earlier...).Replace(e.Value)
		if e.ValueFrom != nil {
			value = fields[e.ValueFrom.FieldRef.FieldPath]
		}
		earlier = append(earlier, "$("+e.Name+")", value)
		all = append(all, e.Name+"="+value)
	}
	return all
}

// create makes the root: the programs in the directory image, and the mount points.
func (c *container) create(image string) error {
	err := errors.Join(os.MkdirAll(c.root+"/bin", 0o755), os.MkdirAll(c.root+"/etc", 0o755), os.MkdirAll(c.root+"/proc", 0o755))
	for _, m := range c.VolumeMounts {
		err = errors.Join(err, os.MkdirAll(c.root+m.MountPath, 0o755))
	}
	for _, name := range programs {
		err = errors.Join(err, os.Link(filepath.Join(image, name), filepath.Join(c.root, "bin", name)))
	}
	return err
}

// volumes returns the volumes by their mount points.
func (c *container) volumes() map[string]volumeSpec {
	all := map[string]volumeSpec{}
	for _, m := range c.VolumeMounts {
		all[m.MountPath] = c.pod.Spec.Volumes[slices.IndexFunc(c.pod.Spec.Volumes, func(v volumeSpec) bool { return v.Name == m.Name })]
	}
	return all
}

// attachDisk finds the persistent volume below disks, or makes one like a new ext4 file system under fsGroup.
func (c *container) attachDisk(disks string) error {
	for mount, v := range c.volumes() {
		if v.PersistentVolumeClaim == nil {
			continue
		}
		var claim struct{ Metadata metadata }
		if err := c.api.do("GET", c.objects+"/persistentvolumeclaims/"+v.PersistentVolumeClaim.ClaimName, "", &claim); err != nil {
			return err
		}
		if claim.Metadata.DeletionTimestamp != "" {
			return fmt.Errorf("claim %s is being deleted", claim.Metadata.Name)
		}
		c.disk, c.diskMount = filepath.Join(disks, claim.Metadata.UID), mount
		return errors.Join(os.MkdirAll(c.disk+"/lost+found", 0o700), os.Chown(c.disk, 0, c.pod.Spec.SecurityContext.FSGroup), os.Chmod(c.disk, 0o775|fs.ModeSetgid))
	}
	return errors.New("no persistent volume")
}

// refresh writes the hosts file, and the present content of Secrets and ConfigMaps.
func (c *container) refresh(hosts string) error {
	err := errors.Join(os.WriteFile(c.root+"/etc/hosts.new", []byte(hosts), 0o644), os.Rename(c.root+"/etc/hosts.new", c.root+"/etc/hosts"))
	for mount, v := range c.volumes() {
		files := map[string]string{}
		switch {
		case v.ConfigMap != nil:
			into := struct{ Data map[string]string }{files}
			if err := c.api.do("GET", c.objects+"/configmaps/"+v.ConfigMap.Name, "", &into); err != nil {
				return err
			}
			err = errors.Join(err, c.project(c.root+mount, files, fs.FileMode(v.ConfigMap.DefaultMode)))
		case v.Projected != nil:
			for _, s := range v.Projected.Sources {
				if err := c.readSecret(s.Secret, files); err != nil {
					return err
				}
			}
			err = errors.Join(err, c.project(c.root+mount, files, fs.FileMode(v.Projected.DefaultMode)))
		}
	}
	return err
}

func (c *container) readSecret(s secretSource, files map[string]string) error {
	var secret struct{ Data map[string][]byte }
	err := c.api.do("GET", c.objects+"/secrets/"+s.Name, "", &secret)
	if errors.Is(err, errNotFound) && s.Optional {
		return nil
	}
	for _, item := range s.Items {
		files[item.Path] = string(secret.Data[item.Key])
	}
	if s.Items == nil {
		for name, content := range secret.Data {
			files[name] = string(content)
		}
	}
	return err
}

// project writes files as the kubelet does: they are links into ..data, which is a link that is replaced when one of them changes.
func (c *container) project(dir string, files map[string]string, mode fs.FileMode) error {
	present := map[string]string{}
	for name := range files {
		if content, err := os.ReadFile(filepath.Join(dir, name)); err == nil {
			present[name] = string(content)
		}
	}
	if maps.Equal(present, files) {
		return nil
	}
	version, err := os.MkdirTemp(dir, "..version")
	if err != nil {
		return err
	}
	for name, content := range files {
		path := filepath.Join(version, name)
		err = errors.Join(err, os.WriteFile(path, []byte(content), mode), os.Chown(path, 0, c.pod.Spec.SecurityContext.FSGroup))
	}
	err = errors.Join(err, os.Chmod(version, 0o755), os.Symlink(filepath.Base(version), dir+"/..next"), os.Rename(dir+"/..next", dir+"/..data"))
	for name := range files {
		if _, linked := present[name]; !linked {
			err = errors.Join(err, os.Symlink("..data/"+name, filepath.Join(dir, name)))
		}
	}
	return err
}
