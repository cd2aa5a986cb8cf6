package source

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/platform"
	"github.com/chronik-io/chronik/internal/security/clientconfig"
	"github.com/chronik-io/chronik/internal/security/keystore"
	"github.com/chronik-io/chronik/internal/textfile"
)

// fileName matches the names that can be a part of a file's name without making it a path (X16).
var fileName = regexp.MustCompile(`^[A-Za-z0-9_-][A-Za-z0-9._-]{0,239}$`)

var errNoFile = errors.New("the file does not exist")

// loginFile is mirrors/NAME.properties. Its owner serializes the calls.
type loginFile struct {
	path    string
	anyMode bool
	digest  [sha256.Size]byte // of good's settings, and of the files that they name
	good    *login
}

func newLoginFile(o Options, mirror string) (*loginFile, error) {
	if !fileName.MatchString(mirror) {
		return nil, errorf(Failed, "%q is not the name of a mirror: use letters, digits, '.', '_' and '-'", mirror)
	}
	if o.Dir == "" {
		return &loginFile{}, nil
	}
	return &loginFile{path: filepath.Join(o.Dir, mirror+".properties"), anyMode: o.AnyMode}, nil
}

// origin names the file in messages.
func (f *loginFile) origin() string {
	if f.path == "" {
		return "the mirror's login file, which needs the setting mirrors_dir"
	}
	return f.path
}

// load replaces good if the file, or one that it names, has changed and is valid. The error is errNoFile if there is none.
func (f *loginFile) load() error {
	bootstrap, settings, err := f.read()
	if err != nil {
		return err
	}
	digest, err := digestOf(bootstrap, settings)
	if err != nil || f.good != nil && digest == f.digest {
		return err
	}
	l, err := newLogin(f.path, bootstrap, settings)
	if err != nil {
		return err
	}
	l.fromFile = true
	f.good, f.digest = l, digest
	return nil
}

func (f *loginFile) read() (bootstrap []string, settings map[string]string, err error) {
	info, err := os.Stat(f.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil, errNoFile
	case err != nil:
		return nil, nil, err
	case !info.Mode().IsRegular(): // reading a pipe would block
		return nil, nil, errors.New("it is not a regular file")
	case info.Size() > clientconfig.MaxBytes:
		return nil, nil, fmt.Errorf("the file is larger than %d MiB", clientconfig.MaxBytes>>20)
	}
	text, err := textfile.Read(f.path)
	if err != nil {
		return nil, nil, err
	}
	if bootstrap, settings, err = parseLogin(text, filepath.Dir(f.path)); err != nil {
		return nil, nil, err
	}
	hasSecret := slices.ContainsFunc(secretSettings, func(name string) bool { return settings[name] != "" })
	if hasSecret && platform.Permissions(info)&0o007 != 0 && !f.anyMode {
		return nil, nil, errors.New("it has a secret, and every user of the machine can read it: chmod 600 it")
	}
	return bootstrap, settings, nil
}

// parseLogin reads the properties of a Kafka client. Relative paths begin at dir.
func parseLogin(text []byte, dir string) (bootstrap []string, settings map[string]string, err error) {
	file, err := clientconfig.Parse(text)
	if err != nil {
		return nil, nil, err
	}
	protocol, err := file.Protocol()
	if err != nil {
		return nil, nil, err
	}
	if settings, err = file.Settings(protocol); err != nil {
		cause, _, _ := strings.Cut(err.Error(), "; give it with -X") // a node has no such flag
		return nil, nil, errors.New(cause)
	}
	for name, value := range settings {
		if strings.HasSuffix(name, ".location") && !filepath.IsAbs(value) {
			settings[name] = filepath.Join(dir, value)
		}
	}
	if bootstrap, err = file.Bootstrap(); err == nil && len(bootstrap) == 0 {
		err = errors.New("bootstrap.servers is missing: the file must name the source that its login is for")
	}
	return bootstrap, settings, err
}

func digestOf(bootstrap []string, settings map[string]string) (digest [sha256.Size]byte, err error) {
	text := fmt.Appendf(nil, "%q", bootstrap)
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		text = fmt.Appendf(text, "%q%q", name, settings[name])
		if !strings.HasSuffix(name, ".location") {
			continue
		}
		// The path is not repeated: a line that is continued by mistake makes the next one, perhaps a password, a part of it.
		if info, err := os.Stat(settings[name]); err != nil || !info.Mode().IsRegular() {
			return digest, fmt.Errorf("%s names no file that this node can read; a relative path begins at the directory of the login file", name)
		}
		data, err := keystore.Read(settings[name])
		if err != nil {
			return digest, fmt.Errorf("%s: %w", name, err)
		}
		text = fmt.Appendf(text, "%x", sha256.Sum256(data))
	}
	return sha256.Sum256(text), nil
}

// problem returns the error for a result of load.
func (f *loginFile) problem(err error) error {
	if errors.Is(err, errNoFile) {
		return errorf(Login, "%s does not exist: every node needs the mirror's login file", f.origin())
	}
	return errorf(Login, "cannot use %s: %v", f.origin(), err)
}
