//go:build deploy && linux

package container

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

const (
	repository   = "../../.."
	imageVersion = "v0.0.0-container"
)

// image is the result of the Dockerfile.
var image struct {
	root   string
	Docker struct {
		Config struct {
			User, WorkingDir     string
			Env, Entrypoint, Cmd []string
			Volumes              map[string]struct{}
			Healthcheck          struct{ Test []string }
		}
	}
}

func TestMain(m *testing.M) {
	if err := withImage(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func withImage(m *testing.M) error {
	if os.Geteuid() != 0 {
		return fmt.Errorf("these tests create namespaces, so they must run as root")
	}
	dir, err := os.MkdirTemp("", "chronik-image-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := buildImage(dir); err != nil {
		return err
	}
	m.Run()
	return nil
}

// output runs a program and returns its standard output.
func output(cmd *exec.Cmd) (string, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func must(t *testing.T, command ...string) string {
	t.Helper()
	out, err := output(exec.Command(command[0], command[1:]...))
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// buildImage builds the Dockerfile with a store in dir. After a failure, the further steps do nothing.
func buildImage(dir string) (err error) {
	run := func(name string, args ...string) (out string) {
		if err == nil {
			out, err = output(exec.Command(name, args...))
		}
		return out
	}
	buildah := func(args ...string) string {
		return run("buildah", append([]string{"--root", dir + "/store", "--runroot", dir + "/run", "--storage-driver", "vfs"}, args...)...)
	}
	run("go", "-C", repository, "mod", "download")
	buildah("build", "--isolation", "chroot", "--tag", "builder", "--file", "testdata/builder.Containerfile", "/etc/ssl/certs")
	// The OCI format has no health check.
	build := []string{"build", "--isolation", "chroot", "--pull-never", "--format", "docker", "--tag", "chronik", "--build-arg", "GO_IMAGE=localhost/builder",
		"--build-arg", "VERSION=" + imageVersion, "--platform", "linux/" + runtime.GOARCH}
	for _, name := range []string{"GOROOT", "GOCACHE", "GOMODCACHE"} {
		build = append(build, "--volume", run("go", "env", name)+":/"+strings.ToLower(name))
	}
	for _, path := range []string{"/usr", "/bin", "/lib", "/lib64", "/var/lib/dpkg"} {
		if source, err := filepath.EvalSymlinks(path); err == nil {
			build = append(build, "--volume", source+":"+path+":ro")
		}
	}
	buildah(append(build, repository)...)
	image.root = buildah("mount", buildah("from", "--pull-never", "localhost/chronik"))
	description := buildah("inspect", "--type", "image", "localhost/chronik")
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(description), &image)
}
