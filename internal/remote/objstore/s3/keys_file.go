package s3

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/chronik-io/chronik/internal/platform"
	"github.com/chronik-io/chronik/internal/textfile"
)

const (
	maxKeysBytes = 1 << 20

	accessKey    = "aws_access_key_id"
	secretKey    = "aws_secret_access_key"
	sessionToken = "aws_session_token"
	keysFormat   = "write the lines " + accessKey + " = ... and " + secretKey + " = ..."
)

var (
	lineEnd     = regexp.MustCompile(`\r\n?|\n`)
	profileLine = regexp.MustCompile(`^\[\s*(?:profile\s+)?(.*?)\s*\]\s*(?:[#;].*)?$`)
	settingLine = regexp.MustCompile(`^(?:export\s+)?([\w.-]+)\s*[=:]\s*(.*)$`)
	keyValue    = regexp.MustCompile(`^(?:"([ !#-~]+)"|'([ -&(-~]+)'|([!#-&(-~][!-~]*))(?:\s+[#;].*)?$`)
)

// readKeys reads a file in the format of the AWS tools.
func readKeys(path string, anyMode bool) (credentials.Value, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return credentials.Value{}, err
	case !info.Mode().IsRegular() || info.Size() > maxKeysBytes:
		return credentials.Value{}, fmt.Errorf("%s is not a file of at most %d bytes", path, maxKeysBytes)
	case platform.Permissions(info)&0o007 != 0 && !anyMode:
		return credentials.Value{}, fmt.Errorf("every user of the machine can read the keys: chmod 600 %s", path)
	}
	text, err := textfile.Read(path)
	if err != nil {
		return credentials.Value{}, err
	}
	value, err := parseKeys(string(text))
	if err != nil {
		return value, fmt.Errorf("%s: %w", path, err)
	}
	return value, nil
}

// parseKeys returns the keys of the profile default, or of the only one. Lines before the first profile belong to default. An error
// never quotes the file, as those of INI libraries do.
func parseKeys(text string) (credentials.Value, error) {
	profiles, err := parseProfiles(text)
	if err != nil {
		return credentials.Value{}, err
	}
	chosen := profiles["default"]
	if chosen == nil && len(profiles) > 1 {
		return credentials.Value{}, errors.New("there are several profiles, but no [default]; keep only the one for the store")
	}
	for _, only := range profiles {
		if chosen == nil {
			chosen = only
		}
	}
	for _, name := range []string{accessKey, secretKey} {
		if chosen[name] == "" {
			return credentials.Value{}, fmt.Errorf("%s is missing; %s", name, keysFormat)
		}
	}
	return credentials.Value{AccessKeyID: chosen[accessKey], SecretAccessKey: chosen[secretKey], SessionToken: chosen[sessionToken],
		SignerType: credentials.SignatureV4}, nil
}

// parseProfiles returns the profiles that have keys. Other settings are ignored.
func parseProfiles(text string) (map[string]map[string]string, error) {
	profiles, profile := map[string]map[string]string{}, "default"
	for i, line := range lineEnd.Split(text, -1) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		if m := profileLine.FindStringSubmatch(line); m != nil {
			profile = m[1]
			continue
		}
		setting := settingLine.FindStringSubmatch(line)
		if setting == nil {
			return nil, fmt.Errorf("line %d is not NAME = VALUE; %s", i+1, keysFormat)
		}
		name := strings.ToLower(setting[1])
		if name != accessKey && name != secretKey && name != sessionToken || setting[2] == "" {
			continue
		}
		value := keyValue.FindStringSubmatch(setting[2])
		switch {
		case value == nil:
			return nil, fmt.Errorf("line %d: %s has a space, an unmatched quote or a character that is not ASCII", i+1, name)
		case profiles[profile][name] != "":
			return nil, fmt.Errorf("line %d: %s is set twice", i+1, name)
		case profiles[profile] == nil:
			profiles[profile] = map[string]string{}
		}
		profiles[profile][name] = cmp.Or(value[1:]...)
	}
	return profiles, nil
}
