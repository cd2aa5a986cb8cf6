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
	oauthModule: {"clientId": "sasl.oauthbearer.client.id", "clientSecret": "sasl.oauthbearer.client.secret",
		"scope": "sasl.oauthbearer.scope"},
	iamModule: {"awsProfileName": "sasl.aws.profile", "awsStsRegion": "sasl.aws.sts.region", "awsRoleArn": "sasl.aws.role.arn",
		"awsRoleSessionName": "sasl.aws.role.session.name", "awsRoleExternalId": "sasl.aws.role.external.id",
		"awsRoleAccessKeyId": "sasl.aws.role.access.key.id", "awsRoleSecretAccessKey": "sasl.aws.role.secret.access.key",
		"awsRoleSessionToken": "sasl.aws.role.session.token"},
}

// iamTuning are the options of iamModule that decide neither who logs in nor how.
var iamTuning = []string{"awsDebugCreds", "awsMaxRetries", "awsMaxBackOffTimeMs"}

// listEscapes writes a value for librdkafka's lists.
var listEscapes = strings.NewReplacer(`\`, `\\`, ",", `\,`)

var (
	jaasModule = regexp.MustCompile(`^([\w.$]+)\s+(?i:required|requisite|sufficient|optional)\b\s*`)
	jaasOption = regexp.MustCompile(`^([\w.$-]+)\s*=\s*("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[^\s"';=]+)\s*`)
	jaasEscape = regexp.MustCompile(`\\([0-3][0-7]{2}|[0-7]{1,2}|.)`)

	errJAAS = errors.New(jaasKey + ` must have the form MODULE required username="NAME" password="SECRET"; with straight quotes, on one line or continued with \`)
)

// setLogin takes the credentials of one login module. With iamTokens, Kafka's module for tokens has the options of Amazon's.
func (s settings) setLogin(config string, iamTokens bool) error {
	m := jaasModule.FindStringSubmatch(config)
	if m == nil {
		return errJAAS
	}
	module := m[1]
	if module == oauthModule && iamTokens {
		module = iamModule
	}
	names, extensions := jaasOptions[module], []string(nil)
	if names == nil {
		return errors.New(jaasKey + " supports only Kafka's PlainLoginModule, ScramLoginModule and OAuthBearerLoginModule, and Amazon's IAMLoginModule")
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
		case module == oauthModule && strings.HasPrefix(option, "extension_"):
			extensions = append(extensions, strings.TrimPrefix(option, "extension_")+"="+listEscapes.Replace(value))
		case module == iamModule && slices.Contains(iamTuning, option):
		case module == iamModule && option == "awsAddDefaultProviders" && strings.EqualFold(value, "false"): // no other identity is ever tried
		case option == "serviceName", option == "tokenauth" && strings.EqualFold(value, "false"):
		case strings.HasPrefix(option, "user_"): // a broker's list of users, in a file that it shares with its tools
		default:
			return fmt.Errorf("%s has an option that is not supported%s", jaasKey, optionName(option))
		}
	}
	if extensions == nil {
		return nil
	}
	return s.set("sasl.oauthbearer.extensions", strings.Join(extensions, ","))
}

// optionName names an option for a message if Kafka or Amazon defines it. Other text may be a part of a password with a stray quote.
func optionName(option string) string {
	if jaasOptions[iamModule][option] != "" || slices.Contains(iamTuning, option) || option == "awsAddDefaultProviders" {
		return ": " + option
	}
	defined := []string{"tokenauth", "extension_", "unsecuredLogin", "ssl.", "aws"}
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
