package config

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestKafkaSettings(t *testing.T) {
	const client = "client_id: relay, client_secret: hidden"
	for settings, want := range map[string]string{
		"sasl: {mechanism: OAUTHBEARER, token: abc, extensions: [cluster=1]}":                     "",
		"sasl: {mechanism: OAUTHBEARER, token: abc, extensions: [auth=1]}":                        "expected NAME=VALUE",
		"sasl: {mechanism: OAUTHBEARER, token: abc, user: u}":                                     "is not used by OAUTHBEARER",
		"sasl: {mechanism: OAUTHBEARER}":                                                          "token, oauth",
		"sasl: {mechanism: OAUTHBEARER, oauth: {token_url: 'https://id.test/t', " + client + "}}": "",
		"sasl: {mechanism: OAUTHBEARER, oauth: {token_url: 'http://id.test/t', " + client + "}}":  "must be an https",
		"sasl: {mechanism: AWS_MSK_IAM, aws: {workload_role: true}}, tls: {}":                     "",
		"sasl: {mechanism: AWS_MSK_IAM, aws: {workload_role: true}}":                              "requires encryption",
		"sasl: {mechanism: AWS_MSK_IAM, aws: {access_key_id: AKID}}, tls: {}":                     "requires workload_role",
		"sasl: {mechanism: AWS_MSK_IAM}, tls: {}":                                                 `"aws" is required`,
		"sasl: {mechanism: PLAIN, user: u}":                                                       `"password" is required`,
		"format: cloudevents":                                                                     "require an event type",
		"per_topic: [{topics: t, format: cloudevents-json}]":                                      "require an event type",
	} {
		_, err := Parse("c.yaml", fmt.Appendf(nil, `
sources: [{name: shop, sqlite: {path: shop.db}, table: {name: orders}}]
destinations: [{name: orders, to: t, kafka: {brokers: ["kafka.test:9092"], %s}}]`, settings), os.LookupEnv)
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", settings, err, want)
		}
	}
}
