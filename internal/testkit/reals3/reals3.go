// Package reals3 runs SeaweedFS, a real S3 server, for the tests of the soak. make test-store installs it.
//
// It listens on free ports of loopback, sends no telemetry, and has static keys.
//
// Concurrency: the methods of a Server must not be called at the same time.
//
// Files: reals3.go (the server), parent_*.go (ending it with the test).
package reals3

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/chronik-io/chronik/internal/remote/objstore/s3"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/prerequisite"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

const (
	region       = "us-east-1"
	startTimeout = 2 * time.Minute
	stopTimeout  = 30 * time.Second
	logTailBytes = 4 << 10
)

// Server is a SeaweedFS process with the bucket teststore.Bucket.
type Server struct {
	Endpoint string
	KeysFile string

	t      testing.TB
	dir    string
	args   []string
	cmd    *exec.Cmd
	exited chan struct{}
}

// Start starts the program weed from the PATH, and returns when the bucket accepts writes. The server is killed when the test ends.
func Start(t testing.TB) *Server {
	t.Helper()
	if _, err := exec.LookPath("weed"); err != nil {
		prerequisite.Missing(t, "SeaweedFS is not on the PATH; make test-store installs it")
	}
	dir, err := os.MkdirTemp("", "weed") // short, for the paths of sockets
	if err != nil {
		t.Fatal(err)
	}
	address := testcluster.FreeAddress(t)
	s := &Server{t: t, dir: dir, Endpoint: "http://" + address, KeysFile: teststore.KeysFile(t, teststore.AccessKey, teststore.SecretKey)}
	s.args = []string{"server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=256",
		"-volume.max=64", "-volume.preStopSeconds=0", "-s3", "-s3.ip.bind=127.0.0.1", "-s3.port.iceberg=0", "-s3.port=" + portOf(address),
		"-filer.localSocket=" + filepath.Join(dir, "filer.sock"), "-s3.localSocket=" + filepath.Join(dir, "s3.sock")}
	for _, flag := range []string{"master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc", "s3.port.grpc"} {
		port := portOf(testcluster.FreeAddress(t))
		s.args = append(s.args, "-"+flag+"="+port)
		if service, ok := strings.CutSuffix(flag, ".port.grpc"); ok { // it also gets a socket, whose place is fixed
			t.Cleanup(func() { _ = os.Remove("/tmp/seaweedfs-" + service + "-grpc-" + port + ".sock") })
		}
	}
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() {
			log, _ := os.ReadFile(filepath.Join(dir, "log")) // missing if it never started
			t.Logf("end of the log of SeaweedFS:\n%s", log[max(0, len(log)-logTailBytes):])
		}
		_ = os.RemoveAll(dir) // leftovers are in the temporary directory
	})
	s.Restart()
	return s
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address) // FreeAddress returns a valid one
	return port
}

// URL returns the URL of a prefix, which may be empty.
func (s *Server) URL(prefix string) string { return "s3://" + path.Join(teststore.Bucket, prefix) }

// Env returns the variables that give a node the store at a prefix.
func (s *Server) Env(prefix string) []string {
	return teststore.BucketEnv(s.URL(prefix), s.Endpoint, s.KeysFile)
}

// Client returns a client for the test's own calls.
func (s *Server) Client() *s3.Client {
	s.t.Helper()
	c, err := s3.NewClient(s3.Options{Endpoint: s.Endpoint, Region: region, KeysFile: s.KeysFile})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(c.Close)
	return c
}

// Restart starts a server that has ended, with the same ports and data.
func (s *Server) Restart() {
	s.t.Helper()
	log, err := os.OpenFile(filepath.Join(s.dir, "log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = log.Close() }() // the process has its own descriptor
	cmd := exec.Command("weed", s.args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = s.dir, log, log, endWithTest()
	cmd.Env = []string{"HOME=" + s.dir, "TMPDIR=" + s.dir, "AWS_ACCESS_KEY_ID=" + teststore.AccessKey, "AWS_SECRET_ACCESS_KEY=" + teststore.SecretKey}
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	exited := make(chan struct{})
	s.cmd, s.exited = cmd, exited
	go func() {
		_ = cmd.Wait() // it ends by a signal
		close(exited)
	}()
	s.await()
}

// await creates the bucket, and waits until a write succeeds.
func (s *Server) await() {
	s.t.Helper()
	admin, err := minio.New(strings.TrimPrefix(s.Endpoint, "http://"), &minio.Options{Region: region, MaxRetries: 1,
		Creds: credentials.NewStaticV4(teststore.AccessKey, teststore.SecretKey, "")})
	if err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	store := s.Client().Open(teststore.Bucket, "")
	poll.Until(s.t, startTimeout, "SeaweedFS to accept writes", func() error {
		select {
		case <-s.exited:
			s.t.Fatalf("SeaweedFS has ended: %v", s.cmd.ProcessState)
		default:
		}
		err := admin.MakeBucket(ctx, teststore.Bucket, minio.MakeBucketOptions{})
		if err == nil || strings.HasPrefix(minio.ToErrorResponse(err).Code, "BucketAlready") {
			err = store.Put(ctx, "ready", make([]byte, 1<<20)) // too large to be kept in the filer, without a volume
		}
		if err != nil {
			return err
		}
		return store.Delete(ctx, "ready")
	})
}

// Pause suspends the process until Resume, so that requests hang.
func (s *Server) Pause() { s.signal(syscall.SIGSTOP) }

// Resume continues a suspended process.
func (s *Server) Resume() { s.signal(syscall.SIGCONT) }

// Stop ends the process in order, so that it keeps its objects.
func (s *Server) Stop() {
	s.signal(syscall.SIGTERM)
	s.Resume()
	select {
	case <-s.exited:
	case <-time.After(stopTimeout):
		s.Kill()
	}
}

// Kill ends the process at once.
func (s *Server) Kill() {
	if s.cmd != nil {
		s.signal(syscall.SIGKILL)
		<-s.exited
	}
}

func (s *Server) signal(sig syscall.Signal) {
	_ = s.cmd.Process.Signal(sig) // it may have ended
}
