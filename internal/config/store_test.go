package config

import (
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestStoreSection(t *testing.T) {
	t.Setenv("CHRONIK_STORE_BACKUP_RETENTION", "7d")
	file := write(t, "[store]\nurl = 's3://acme/a/b/'\ncredentials = 'store.keys'\nendpoint = 's3.test:9000/'\nbackup_interval = 0\n"+
		"encryption = 'aws:kms'\nkms_key = 'alias/a'\nstorage_class = 'GLACIER_IR'\nupload_bytes_per_second = '2MiB'\n")
	c, err := Load(Options{File: file})
	if err != nil {
		t.Fatal(err)
	}
	if s := c.Store; s.URL != (StoreURL{Bucket: "acme", Prefix: "a/b"}) || s.Credentials != filepath.Join(filepath.Dir(file), "store.keys") ||
		s.Endpoint != "https://s3.test:9000" || s.BackupInterval != 0 || s.BackupRetention != 7*24*time.Hour || s.SweepInterval != 24*time.Hour ||
		s.Encryption != "aws:kms" || s.KMSKey != "alias/a" || s.StorageClass != "GLACIER_IR" || s.UploadRate != 2<<20 {
		t.Errorf("got %+v", s)
	}
	for text, want := range map[string]string{"/a/b/": "/a/b", "file:///a/b%20c": "/a/b c", "b": "/base/b", "S3://acme/": "s3://acme"} {
		if u, err := ParseStoreURL(text, "/base"); err != nil || u.String() != want {
			t.Errorf("%s is %s (%v), want %s", text, u, err, want)
		}
	}
}

func TestStoreMistakes(t *testing.T) {
	const bucket = "url = 's3://acme'\ncredentials = 'k'\n"
	for section, want := range map[string]string{
		"region = 'x'":                                    "needs store.url",
		"url = 's3://acme'":                               "needs store.credentials",
		"url = 's3://id:hunter2@acme/a'":                  "belong in store.credentials",
		"url = 's3:/acme'":                                "write s3://bucket/prefix",
		"url = 's3://acme/a//b'":                          "part of the prefix",
		"url = 'https://s3.test/acme'":                    "store.endpoint",
		"url = 'file://a/b'":                              "file:///path",
		"url = 'nas:/export'":                             "not supported",
		"url = '~/a'":                                     "only a shell",
		"url = '/data/x/../store'":                        "inside data_dir",
		"url = '/a'\nendpoint = 'http://id:hunter2@host'": "without keys",
		"url = '/a'\nbackup_interval = 15":                "such as 90s",
		"url = '/a'\nsweep_interval = '0'":                "from 1s",
		"url = '/a'\nencryption = 'AES256'":               "only to a bucket",
		bucket + "encryption = 'yes'":                     "write AES256",
		bucket + "kms_key = 'a'":                          "needs store.encryption",
		bucket + "storage_class = 'Glacier'":              "read at once",
		bucket + "storage_class = 'DEEP_ARCHIVE'":         "read at once",
		bucket + "upload_bytes_per_second = 5":            "at least",
	} {
		_, err := Load(Options{File: write(t, "data_dir = '/data'\n[store]\n"+section)})
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "node.toml:") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %q", section, err, want)
		}
	}
}
