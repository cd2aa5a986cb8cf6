package clientlogin

import (
	"slices"
	"strings"
)

// Protocol returns the security protocol, in lower case.
func Protocol(s map[string]string) string {
	if p := strings.ToLower(s["security.protocol"]); p != "" {
		return p
	}
	return impliedProtocol(s)
}

// impliedProtocol returns the security protocol that the other settings require.
func impliedProtocol(s map[string]string) string {
	if strings.EqualFold(s["sasl.mechanism"], IAM) {
		return "sasl_ssl"
	}
	name := ""
	if s["sasl.username"] != "" || s["sasl.mechanism"] != "" {
		name = "sasl_"
	}
	for _, k := range slices.Concat(alternatives[0], alternatives[1], []string{"enable.ssl.certificate.verification", "ssl.enabled.protocols",
		"ssl.endpoint.identification.algorithm"}) {
		if s[k] != "" {
			return name + "ssl"
		}
	}
	return name + "plaintext"
}
