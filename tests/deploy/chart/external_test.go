//go:build deploy

package chart

import "testing"

func TestExternalServices(t *testing.T) {
	const named = "fullnameOverride=c,external.address=$(POD_NAME).example.com:443,"
	for set, wanted := range map[string][]string{
		named + "tls.secretName=a,external.annotations.dns=$(POD_NAME).example.com,external.spec.loadBalancerClass=b": {
			"name: c-3-ext", "pod-name: c-3", "dns: c-3.example.com", "port: 443", "type: LoadBalancer", "loadBalancerClass: b", `"EXTERNAL:SASL_SSL"`,
			`"SASL_SSL://$(POD_NAME).c-nodes.default.svc.cluster.local:9092,EXTERNAL://$(POD_NAME).example.com:443"`},
		named + "tls.secretName=a,kafka.ssl.client.auth=required":                       {`"SSL://0.0.0.0:9092,`, `"EXTERNAL:SSL"`},
		named + "tls.secretName=a,kafka.ssl.client.auth=none,settings.insecure=kafka":   {`"SSL://0.0.0.0:9092,`, `"EXTERNAL:SASL_SSL"`},
		named + "insecure=true,external.insecure=true":                                  {`"EXTERNAL:PLAINTEXT"`},
		"tls.secretName=a,external.type=NodePort,external.address=a.com:3009$(NODE_ID)": {"nodePort: 30091", "nodePort: 30093"},
	} {
		contains(t, run(t, helm("template", set, "")), wanted...)
	}
	for set, says := range map[string]string{
		named + "insecure=true":                                              "external.insecure=true",
		named + "tls.secretName=a,external.type=NodePort":                    "its own external.address",
		named + "tls.secretName=a,external.spec.type=NodePort":               "sets type itself",
		named + "tls.secretName=a,kafka.listeners=SSL://:9092":               "sets CHRONIK_KAFKA_LISTENERS itself",
		"tls.secretName=a,external.address=a.com:9094":                       "its own external.address",
		"tls.secretName=a,external.address=$(POD_NAME).a.com":                "not a HOST:PORT",
		"tls.secretName=a,external.address=a.com:3009$(NODE_ID),replicas=10": "not a HOST:PORT",
	} {
		refused(t, helm("template", set, ""), says)
	}
}
