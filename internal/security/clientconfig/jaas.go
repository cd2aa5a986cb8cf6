package clientconfig

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// jaasOptions are the options of the supported login modules, with their names in -X.
var jaasOptions = map[string]map[string]string{
	"org.apache.kafka.common.security.plain.PlainLoginModule": {"username": "sasl.username", "password": "sasl.password"},
	"org.apache.kafka.common.security.scram.ScramLoginModule": {"username": "sasl.username", "password": "sasl.password"},
	oauthPackage + "OAuthBearerLoginModule": {"clientId": "sasl.oauthbearer.client.id", "clientSecret": "sasl.oauthbearer.client.secret",
		"scope": "sasl.oauthbearer.scope"},
}

var (
	jaasModule = regexp.MustCompile(`^([\w.$]+)\s+(?i:required|requisite|sufficient|optional)\b\s*`)
	jaasOption = regexp.MustCompile(`^([\w.$-]+)\s*=\s*("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[^\s"';=]+)\s*`)
	jaasEscape = regexp.MustCompile(`\\([0-3][0-7]{2}|[0-7]{1,2}|.)`)

	errJAAS = errors.New(jaasKey + ` must have the form MODULE required username="NAME" password="SECRET"; with straight quotes, on one line or continued with \`)
)

// setLogin takes the credentials of one login module.
func (s settings) setLogin(config string) error {
	m := jaasModule.FindStringSubmatch(config)
	if m == nil {
		return errJAAS
	}
	names := jaasOptions[m[1]]
	if names == nil {
		return errors.New(jaasKey + " supports only Kafka's PlainLoginModule, ScramLoginModule and OAuthBearerLoginModule")
	}
	var options [][]string
	for rest := config[len(m[0]):]; rest != ";"; rest = rest[len(m[0]):] {
		if m = jaasOption.FindStringSubmatch(rest); m == nil {
			return errJAAS
		}
		options = append(options, m)
	}
	for _, m := range options {
		option, value := m[1], unquote(m[2])
		switch {
		case names[option] != "":
			if err := s.set(names[option], value); err != nil {
				return err
			}
		case option == "serviceName", option == "tokenauth" && strings.EqualFold(value, "false"):
		case strings.HasPrefix(option, "user_"): // a broker's list of users, in a file that it shares with its tools
		default:
			return fmt.Errorf("%s has an option that is not supported%s", jaasKey, optionName(option))
		}
	}
	return nil
}

// optionName names an option for a message if Kafka defines it. Other text may be a part of a password with a stray quote.
func optionName(option string) string {
	defined := []string{"tokenauth", "extension_", "unsecuredLogin", "ssl."}
	if i := slices.IndexFunc(defined, func(prefix string) bool { return strings.HasPrefix(option, prefix) }); i >= 0 {
		return ": it begins with " + defined[i]
	}
	return ""
}

// unquote resolves the escapes of java.io.StreamTokenizer, with which Kafka reads the options.
func unquote(value string) string {
	if value[0] != '"' && value[0] != '\'' {
		return value
	}
	return jaasEscape.ReplaceAllStringFunc(value[1:len(value)-1], func(escape string) string {
		if code, err := strconv.ParseUint(escape[1:], 8, 8); err == nil {
			return string(rune(code))
		}
		if i := strings.Index("abfnrtv", escape[1:]); i >= 0 {
			return "\a\b\f\n\r\t\v"[i : i+1]
		}
		return escape[1:]
	})
}
