package config

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// InstanceCredentials is the value of store.credentials that selects the role of the machine or pod.
const InstanceCredentials = "instance"

const (
	storePrefix      = "store."
	maxStoreURLBytes = 500
	minStoreInterval = time.Second
	maxStoreDays     = 36_500
	minUploadRate    = 64 << 10
)

// Store is the section [store]. Its paths are usable as they are.
type Store struct {
	URL             StoreURL // the zero value without a store
	Credentials     string   // a file, or InstanceCredentials
	Endpoint        string   // scheme://host[:port]; "" for Amazon S3
	Region          string
	CA              string        // a PEM file; "" for the authorities of the system
	BackupInterval  time.Duration // 0 for no scheduled backups
	BackupRetention time.Duration
	SweepInterval   time.Duration
	Encryption      string // "", or the value of x-amz-server-side-encryption
	KMSKey          string
	StorageClass    string
	UploadRate      int // bytes per second; 0 for no limit

	url, backupInterval, backupRetention, sweepInterval string // as configured
}

// Enabled reports whether the node has a store.
func (s *Store) Enabled() bool { return s.URL != StoreURL{} }

// StoreURL is the place of a store: a directory, or a prefix in a bucket.
type StoreURL struct {
	Dir    string // absolute and clean
	Bucket string
	Prefix string // without "/" at its ends
}

// String returns the same text for all spellings of a URL: a path, or s3://bucket/prefix.
func (u StoreURL) String() string {
	if u.Bucket == "" {
		return u.Dir
	}
	return strings.TrimSuffix("s3://"+u.Bucket+"/"+u.Prefix, "/")
}

var (
	urlScheme  = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9+.-]*):(/.*)$`)
	bucketName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{1,61}[a-z0-9]$`)
	regionName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,63}$`)
	kmsKeyName = regexp.MustCompile(`^[!-~]+$`)
	className  = regexp.MustCompile(`^[A-Za-z0-9_.-]{1,63}$`) // Ceph's operators name their own classes
)

// ParseStoreURL parses a path, file:///path or s3://bucket/prefix. A relative path begins at base, and is refused if base is empty.
// Errors do not repeat the text, which may contain a secret.
func ParseStoreURL(text, base string) (StoreURL, error) {
	if text == "" || len(text) > maxStoreURLBytes || strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar }) {
		return StoreURL{}, fmt.Errorf("%w: the URL of a store has 1 to %d bytes of printable text", ErrInvalidValue, maxStoreURLBytes)
	}
	if m := urlScheme.FindStringSubmatch(text); m != nil {
		switch strings.ToLower(m[1]) {
		case "s3":
			return parseBucketURL(m[2])
		case "file":
			u, err := url.Parse(text)
			if err != nil || u.Host != "" && u.Host != "localhost" || u.Path == "" || strings.ContainsAny(text, "?#") {
				return StoreURL{}, fmt.Errorf("%w: write a directory as /path or file:///path", ErrInvalidValue)
			}
			return ParseStoreURL(u.Path, "")
		}
		return StoreURL{}, fmt.Errorf("%w: %s: is not supported; write s3://bucket/prefix or a directory, and the address of a server in store.endpoint", ErrInvalidValue, m[1])
	}
	switch {
	case filepath.IsAbs(text) || text[0] == '/':
		return StoreURL{Dir: filepath.Clean(text)}, nil
	case text[0] == '~':
		return StoreURL{}, fmt.Errorf("%w: only a shell expands ~; write the full path", ErrInvalidValue)
	case base == "" || strings.Contains(text, ":") || strings.HasPrefix(text, "s3//"):
		return StoreURL{}, fmt.Errorf("%w: write s3://bucket/prefix, or the full path of a directory", ErrInvalidValue)
	}
	dir, err := filepath.Abs(filepath.Join(base, text))
	return StoreURL{Dir: dir}, err
}

// parseBucketURL parses what follows "s3:".
func parseBucketURL(rest string) (StoreURL, error) {
	rest, slashes := strings.CutPrefix(rest, "//")
	bucket, prefix, _ := strings.Cut(strings.TrimRight(rest, "/"), "/")
	if strings.Contains(bucket, ":") || strings.ContainsAny(rest, "@?#") {
		return StoreURL{}, fmt.Errorf("%w: write only s3://bucket/prefix; keys, server and region belong in store.credentials, store.endpoint and store.region", ErrInvalidValue)
	}
	if !slashes || !bucketName.MatchString(bucket) || strings.Contains(bucket, "..") {
		return StoreURL{}, fmt.Errorf("%w: write s3://bucket/prefix; the name of a bucket has 3 to 63 lowercase letters, digits, dots and hyphens", ErrInvalidValue)
	}
	if prefix != "" && slices.ContainsFunc(strings.Split(prefix, "/"), func(p string) bool { return p == "" || p == "." || p == ".." }) {
		return StoreURL{}, fmt.Errorf("%w: a part of the prefix is empty, . or two dots", ErrInvalidValue)
	}
	return StoreURL{Bucket: bucket, Prefix: prefix}, nil
}

func (c *Config) storeError(key string, err error) error {
	return c.where(storePrefix+key, fmt.Errorf("%s%s: %w", storePrefix, key, err))
}

// baseOf returns the directory at which a relative path in a key begins.
func (c *Config) baseOf(key string) string {
	if c.Source(key).Kind == FromFile {
		return filepath.Dir(c.File)
	}
	return "."
}

// finishStore parses and checks [store]. It does not touch the store, which may hang.
func (c *Config) finishStore() (err error) {
	s := &c.Store
	if err := c.finishStoreIntervals(); err != nil {
		return err
	}
	if s.url == "" {
		for _, k := range keys {
			if strings.HasPrefix(k.name, storePrefix) && k.get(c) != fmt.Sprint(k.fallback) {
				return c.where(k.name, fmt.Errorf("%w: %s needs store.url", ErrContradiction, k.name))
			}
		}
		return nil
	}
	if s.URL, err = ParseStoreURL(s.url, c.baseOf("store.url")); err != nil {
		return c.storeError("url", err)
	}
	s.url = s.URL.String()
	if err := c.checkStoreDir(); err != nil {
		return c.storeError("url", err)
	}
	if s.URL.Bucket != "" && s.Credentials == "" {
		return c.storeError("url", fmt.Errorf("%w: a bucket needs store.credentials: a file with the keys, or %q for the role of this machine", ErrContradiction, InstanceCredentials))
	}
	if s.Endpoint, err = parseEndpoint(s.Endpoint); err != nil {
		return c.storeError("endpoint", err)
	}
	if !regionName.MatchString(s.Region) {
		return c.storeError("region", fmt.Errorf("%w: %q is not a region such as eu-central-1", ErrInvalidValue, s.Region))
	}
	if s.CA != "" && strings.HasPrefix(s.Endpoint, "http:") {
		return c.storeError("ca", fmt.Errorf("%w: store.endpoint does not use https", ErrContradiction))
	}
	if err := c.checkStoreWrites(); err != nil {
		return err
	}
	if err := c.finishStoreFile("ca", &s.CA); err != nil || s.Credentials == InstanceCredentials {
		return err
	}
	return c.finishStoreFile("credentials", &s.Credentials)
}

// checkStoreWrites checks the keys that say how objects are written to a bucket.
func (c *Config) checkStoreWrites() error {
	s := &c.Store
	for _, k := range []struct {
		name string
		set  bool
	}{{"encryption", s.Encryption != ""}, {"kms_key", s.KMSKey != ""}, {"storage_class", s.StorageClass != ""}, {"upload_bytes_per_second", s.UploadRate != 0}} {
		if k.set && s.URL.Bucket == "" {
			return c.storeError(k.name, fmt.Errorf("%w: it applies only to a bucket, and store.url is a directory", ErrContradiction))
		}
	}
	switch {
	case !slices.Contains([]string{"", "AES256", "aws:kms", "aws:kms:dsse"}, s.Encryption):
		return c.storeError("encryption", fmt.Errorf("%w: write AES256, aws:kms or aws:kms:dsse", ErrInvalidValue))
	case s.KMSKey != "" && !strings.HasPrefix(s.Encryption, "aws:kms"):
		return c.storeError("kms_key", fmt.Errorf("%w: it needs store.encryption = \"aws:kms\"", ErrContradiction))
	case s.KMSKey != "" && (len(s.KMSKey) > 2048 || !kmsKeyName.MatchString(s.KMSKey)):
		return c.storeError("kms_key", fmt.Errorf("%w: write the id or the ARN of the key", ErrInvalidValue))
	case s.StorageClass != "" && !className.MatchString(s.StorageClass):
		return c.storeError("storage_class", fmt.Errorf("%w: %q is not a storage class such as STANDARD_IA", ErrInvalidValue, s.StorageClass))
	case slices.Contains([]string{"GLACIER", "DEEP_ARCHIVE"}, strings.ToUpper(s.StorageClass)):
		return c.storeError("storage_class", fmt.Errorf("%w: objects in %s cannot be read at once; choose a class such as STANDARD_IA or GLACIER_IR", ErrInvalidValue, s.StorageClass))
	case s.UploadRate != 0 && s.UploadRate < minUploadRate:
		return c.storeError("upload_bytes_per_second", fmt.Errorf("%w: %d; it must be 0, or at least \"64KiB\"", ErrInvalidValue, s.UploadRate))
	}
	return nil
}

func (c *Config) finishStoreFile(key string, path *string) error {
	switch {
	case strings.ContainsAny(*path, "\n") || strings.Contains(strings.ToLower(*path), "access_key"):
		return c.storeError(key, fmt.Errorf("%w: write the path of a file, not its content", ErrInvalidValue))
	case strings.HasPrefix(*path, "~"):
		return c.storeError(key, fmt.Errorf("%w: %q: only a shell expands ~; write the full path", ErrInvalidValue, *path))
	case *path != "" && !filepath.IsAbs(*path):
		*path = filepath.Join(c.baseOf(storePrefix+key), *path)
	}
	return nil
}

// checkStoreDir refuses a store in the data directory, which would be lost with it.
func (c *Config) checkStoreDir() error {
	data, err := filepath.Abs(c.DataDir)
	if err != nil || c.Store.URL.Dir == "" {
		return err
	}
	real, _ := filepath.EvalSymlinks(data) // "" if it does not exist yet
	sep := string(os.PathSeparator)
	store := strings.TrimSuffix(c.Store.URL.Dir, sep) + sep
	for _, dir := range []string{data, real} {
		if dir != "" && strings.HasPrefix(store, dir+sep) {
			return fmt.Errorf("%w: %s is inside data_dir, and would be lost with it; choose a directory on another disk or machine", ErrContradiction, c.Store.URL.Dir)
		}
	}
	return nil
}

// parseEndpoint returns scheme://host[:port]. Without a scheme it is https.
func parseEndpoint(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	valid := err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Hostname() != "" && u.User == nil &&
		strings.Trim(u.Path, "/")+u.RawQuery+u.Fragment == ""
	if !valid || u.Port() != "" && checkAddress(u.Host, false) != nil {
		return "", fmt.Errorf("%w: write https://host or https://host:port, without keys, bucket or path", ErrInvalidValue)
	}
	return u.Scheme + "://" + u.Host, nil
}

func (c *Config) finishStoreIntervals() error {
	s := &c.Store
	for _, each := range []struct {
		key, text string
		value     *time.Duration
	}{
		{"backup_interval", s.backupInterval, &s.BackupInterval},
		{"backup_retention", s.backupRetention, &s.BackupRetention},
		{"sweep_interval", s.sweepInterval, &s.SweepInterval},
	} {
		d, err := parseDays(each.text)
		if err != nil {
			return c.storeError(each.key, fmt.Errorf("%w: %q is not a duration such as 90s, 15m, 24h or 7d", ErrInvalidValue, each.text))
		}
		if never := d == 0 && each.value == &s.BackupInterval; !never && (d < minStoreInterval || d > maxStoreDays*24*time.Hour) {
			return c.storeError(each.key, fmt.Errorf("%w: %q; it must be from %v to %dd", ErrInvalidValue, each.text, minStoreInterval, maxStoreDays))
		}
		*each.value = d
	}
	return nil
}

// parseDays is time.ParseDuration, and also accepts whole days.
func parseDays(text string) (time.Duration, error) {
	if days, ok := strings.CutSuffix(text, "d"); ok {
		n, err := strconv.ParseUint(days, 10, 16)
		return time.Duration(n) * 24 * time.Hour, err
	}
	return time.ParseDuration(text)
}
