package teststore

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// Dir returns an empty directory store, and the variables that give it to a node.
func Dir(t testing.TB) (*objstore.Dir, []string) {
	dir := t.TempDir()
	return objstore.NewDir(dir, objstore.DirOptions{}), []string{"CHRONIK_STORE_URL=" + dir}
}

// Intervals returns the variables for the times between backups (0 for none) and between sweeps, at least a second each. speedup, from
// 1 to 100, divides the intervals that are not settings.
func Intervals(backup, sweep time.Duration, speedup int) []string {
	return []string{"CHRONIK_STORE_BACKUP_INTERVAL=" + backup.String(), "CHRONIK_STORE_SWEEP_INTERVAL=" + sweep.String(),
		"CHRONIK_TEST_STORE_SPEEDUP=" + strconv.Itoa(speedup)}
}

// KeysFile writes a file for store.credentials and returns its path.
func KeysFile(t testing.TB, accessKey, secretKey string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "store.keys")
	if err := os.WriteFile(path, []byte("aws_access_key_id = "+accessKey+"\naws_secret_access_key = "+secretKey+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// BucketEnv returns the variables that give a node a store on an S3 server.
func BucketEnv(url, endpoint, keysFile string) []string {
	return []string{"CHRONIK_STORE_URL=" + url, "CHRONIK_STORE_ENDPOINT=" + endpoint, "CHRONIK_STORE_CREDENTIALS=" + keysFile}
}
