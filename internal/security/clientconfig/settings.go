package clientconfig

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	protocolKey  = "security.protocol"
	bootstrapKey = "bootstrap.servers"
	jaasKey      = "sasl.jaas.config"
	hostCheckKey = "ssl.endpoint.identification.algorithm"

	loginHandlerKey  = "sasl.login.callback.handler.class"
	clientHandlerKey = "sasl.client.callback.handler.class"
)

// same are the keys that -X has too.
var same = []string{"client.id", "sasl.mechanism", "sasl.username", "sasl.password", "sasl.oauthbearer.client.id", "sasl.oauthbearer.client.secret",
	"sasl.oauthbearer.scope", "sasl.oauthbearer.extensions", "sasl.oauthbearer.token.endpoint.url", "https.ca.location", "ssl.ca.location", "ssl.ca.pem", "ssl.certificate.location",
	"ssl.certificate.pem", "ssl.key.location", "ssl.key.pem", "ssl.key.password", "ssl.truststore.location", "ssl.truststore.password",
	"ssl.keystore.location", "ssl.keystore.password", "ssl.enabled.protocols", hostCheckKey, "enable.ssl.certificate.verification"}

// renamed are the keys that -X has under another name.
var renamed = map[string]string{
	"sasl.mechanisms": "sasl.mechanism",
	"sasl.oauthbearer.client.credentials.client.id":     "sasl.oauthbearer.client.id",
	"sasl.oauthbearer.client.credentials.client.secret": "sasl.oauthbearer.client.secret",
	"ssl.truststore.certificates":                       "ssl.ca.pem",
	"ssl.keystore.certificate.chain":                    "ssl.certificate.pem",
	"ssl.keystore.key":                                  "ssl.key.pem",
}

// The classes of Kafka and of Amazon's library aws-msk-iam-auth.
const (
	oauthPackage    = "org.apache.kafka.common.security.oauthbearer."
	oauthModule     = oauthPackage + "OAuthBearerLoginModule"
	iamModule       = "software.amazon.msk.auth.iam.IAMLoginModule"
	iamHandler      = "software.amazon.msk.auth.iam.IAMClientCallbackHandler"
	iamTokenHandler = "software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler"
)

// implied are the keys whose listed values describe what the tools do anyway. Stores are recognized by their content.
var implied = map[string][]string{
	"ssl.truststore.type":                  {"JKS", "PKCS12", "PEM"},
	"ssl.keystore.type":                    {"JKS", "PKCS12", "PEM"},
	"ssl.protocol":                         {"TLS", "TLSv1.2", "TLSv1.3"},
	"ssl.keymanager.algorithm":             {"SunX509", "PKIX", "NewSunX509"},
	"ssl.trustmanager.algorithm":           {"PKIX", "SunX509"},
	"sasl.oauthbearer.method":              {"oidc"},
	"sasl.oauthbearer.jwt.retriever.class": {oauthPackage + "ClientCredentialsJwtRetriever"},
	loginHandlerKey:                        {oauthPackage + "OAuthBearerLoginCallbackHandler", oauthPackage + "secured.OAuthBearerLoginCallbackHandler", iamTokenHandler},
	clientHandlerKey:                       {iamHandler, iamTokenHandler},
}

// tuning are the beginnings of SASL keys that decide neither who logs in nor how. Kerberos itself is refused as a mechanism.
var tuning = []string{"sasl.kerberos.", "sasl.login.refresh.", "sasl.login.retry.", "sasl.login.connect.timeout.ms", "sasl.login.read.timeout.ms"}

func knownKeys() []string {
	return slices.Concat([]string{protocolKey, bootstrapKey, "metadata.broker.list", jaasKey}, same, slices.Sorted(maps.Keys(renamed)), slices.Sorted(maps.Keys(implied)))
}

func known(key string) bool { return slices.Contains(knownKeys(), key) }

// Layer returns the part of the security protocol that a key configures: "ssl", "sasl", or "" for none.
func Layer(key string) string {
	switch first, _, _ := strings.Cut(strings.TrimPrefix(key, "enable."), "."); first {
	case "ssl":
		return "ssl"
	case "sasl", "https":
		return "sasl"
	}
	return ""
}

var hostPort = regexp.MustCompile(`^[\w.%:\[\]-]+$`)

// Bootstrap returns the addresses of brokers, without the names of listeners that Kafka allows before them.
func (f *File) Bootstrap() ([]string, error) {
	list := f.values[bootstrapKey]
	if list == "" {
		list = f.values["metadata.broker.list"]
	}
	all := strings.FieldsFunc(list, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
	for i := range all {
		if _, address, ok := strings.Cut(all[i], "://"); ok {
			all[i] = address
		}
		if !hostPort.MatchString(all[i]) {
			return nil, errors.New(bootstrapKey + " must be a list of HOST:PORT, without quotes and with nothing else on its line")
		}
	}
	return all, nil
}

// Protocol returns the security protocol in lower case, or "" if the file says nothing about security.
func (f *File) Protocol() (string, error) {
	protocol, set := f.values[protocolKey]
	if protocol = strings.ToLower(protocol); set && !slices.Contains([]string{"plaintext", "ssl", "sasl_plaintext", "sasl_ssl"}, protocol) {
		return "", errors.New(protocolKey + " must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, without quotes and with nothing else on its line")
	}
	if i := slices.IndexFunc(f.keys, func(key string) bool { return Layer(key) != "" && f.values[key] != "" }); !set && i >= 0 {
		return "", fmt.Errorf("%s is missing, so %s would have no effect", protocolKey, nameOf(f.keys[i]))
	}
	return protocol, nil
}

// Ignored returns the keys that have nothing to do with the connection.
func (f *File) Ignored() []string {
	return slices.DeleteFunc(slices.Clone(f.keys), func(key string) bool {
		return known(key) || Layer(key) != "" || !settingName.MatchString(key) || f.values[key] == ""
	})
}

// Empty reports whether the file has no property.
func (f *File) Empty() bool { return len(f.keys) == 0 }

// ReadsCommitted reports whether the file asks consumers to skip aborted records.
func (f *File) ReadsCommitted() bool { return f.values["isolation.level"] == "read_committed" }

// Settings returns the settings of -X for a connection with a protocol, which flags may have changed.
func (f *File) Settings(protocol string) (map[string]string, error) {
	s := settings{}
	for _, key := range f.keys {
		layer := Layer(key)
		if !slices.Contains(strings.Split(protocol, "_"), layer) && layer != "" {
			continue
		}
		if err := f.translate(s, key); err != nil {
			return nil, err
		}
	}
	switch mechanism := strings.ToUpper(s["sasl.mechanism"]); {
	case mechanism == "OAUTHBEARER" && f.iamTokens(): // MSK takes both mechanisms on one port, for the same identity
		s["sasl.mechanism"] = "AWS_MSK_IAM"
	case mechanism != "AWS_MSK_IAM" && strings.HasPrefix(protocol, "sasl") &&
		(f.iamTokens() || f.values[clientHandlerKey] != "" || strings.HasPrefix(f.values[jaasKey], iamModule)):
		return nil, errors.New("sasl.mechanism must be AWS_MSK_IAM with Amazon's classes, or OAUTHBEARER with IAMOAuthBearerLoginCallbackHandler as " + loginHandlerKey)
	case mechanism == "" && s["sasl.username"]+s["sasl.oauthbearer.client.id"] != "":
		return nil, errors.New("sasl.mechanism is missing, and Kafka's default, GSSAPI, is not supported")
	case !slices.Contains([]string{"", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "AWS_MSK_IAM"}, mechanism):
		return nil, errors.New("sasl.mechanism must be PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or AWS_MSK_IAM")
	}
	if protocol != "" {
		s[protocolKey] = protocol
	}
	return s, nil
}

// iamTokens reports whether the file has Amazon's library make tokens from AWS credentials.
func (f *File) iamTokens() bool { return strings.EqualFold(f.values[loginHandlerKey], iamTokenHandler) }

func (f *File) translate(s settings, key string) error {
	value := f.values[key]
	switch {
	case known(key) && f.values["config.providers"] != "" && strings.Contains(value, "${"):
		return fmt.Errorf("%s refers to one of config.providers, which are not supported", key)
	case key == hostCheckKey && value == "": // Java's way to turn the check off
		return s.set(key, "none")
	case value == "", key == protocolKey:
	case key == jaasKey:
		return s.setLogin(value, f.iamTokens())
	case slices.Contains(same, key):
		return s.set(key, value)
	case renamed[key] != "":
		return s.set(renamed[key], value)
	case implied[key] != nil:
		if !slices.ContainsFunc(implied[key], func(v string) bool { return strings.EqualFold(v, value) }) {
			return fmt.Errorf("%s supports only %s", key, strings.Join(implied[key], ", "))
		}
	case slices.ContainsFunc(tuning, func(prefix string) bool { return strings.HasPrefix(key, prefix) }):
	case Layer(key) != "" || strings.HasPrefix(key, "security."):
		return fmt.Errorf("%s is not supported, and a security setting is never ignored", nameOf(key))
	}
	return nil
}

type settings map[string]string

func (s settings) set(name, value string) error {
	switch old, set := s[name]; {
	case set && old != value:
		return fmt.Errorf("two keys give different values for %s", name)
	case strings.HasPrefix(value, "file:"): // -X would read a file, and show the value
		return fmt.Errorf("%s must not begin with file: here; give it with -X %s", name, name)
	case strings.ContainsRune(value, utf8.RuneError):
		return fmt.Errorf(`%s has a damaged character or a pair of \u escapes: write the character itself, in UTF-8`, name)
	}
	s[name] = value
	return nil
}
