package metadata

import (
	"maps"
	"strings"
)

// RedactedValue replaces the values of secret settings.
const RedactedValue = "***"

// IsSecret reports, by the name of a setting, whether its values are secret. Keys and passwords are never shown.
func IsSecret(setting string) bool {
	for _, end := range []string{"password", "secret", "secrets", ".keystore.key", "jaas.config", "credentials"} {
		if strings.HasSuffix(setting, end) {
			return true
		}
	}
	return false
}

// Redacted returns the image without secrets: the values of secret settings are replaced, and the secrets of users omitted. It returns the
// number of replaced values. Replacing a value changes the image's hash; omitting the secrets of users does not.
func (im *Image) Redacted() (*Image, int) {
	n := 0
	b := NewBatch(im)
	for r, values := range im.Configs() {
		var shown map[string]string
		for name, v := range values {
			if !IsSecret(name) || v == RedactedValue {
				continue
			}
			if shown == nil {
				shown = maps.Clone(values)
			}
			shown[name] = RedactedValue
			n++
		}
		if shown != nil {
			b.setConfig(r, shown)
		}
	}
	users := false
	for u := range im.Users() {
		if len(u.Secrets) > 0 {
			b.setUser(&User{Name: u.Name, Credentials: u.Credentials})
			users = true
		}
	}
	if n == 0 && !users {
		return im, 0
	}
	next, _ := b.Done()
	return next, n
}
