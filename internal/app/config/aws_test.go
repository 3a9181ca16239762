package config

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestAWSLogin(t *testing.T) {
	t.Parallel()
	const role = "arn: 'arn:aws:iam::123456789012:role/relay'"
	for block, want := range map[string]string{
		"profile: dev, region: eu-west-1":                                       "",
		"workload_role: true, assume_role: {" + role + ", external_id: hidden}": "",
		"profile: dev, workload_role: true":                                     "cannot be combined with profile",
		"from_environment: true, session_token: hidden":                         "cannot be combined with access keys",
		"assume_role: {" + role + "}":                                           "requires workload_role",
		"profile: dev, endpoint: 'https://sts.test'":                            "requires workload_role",
		"profile: dev, region: Ireland":                                         "expected a region",
		"profile: dev, assume_role: {arn: relay}":                               "expected arn:aws:iam",
		"profile: dev, assume_role: {" + role + ", session_name: 'a b'}":        "2 to 64",
		"profile: dev, assume_role: {" + role + ", endpoint: 'http://a.test'}":  "must be an https",
	} {
		c, err := Parse("c.yaml", fmt.Appendf(nil, `
sources: [{name: shop, postgres: {dsn: "postgres://app@db/shop", aws: {%s}}}]
destinations: [{name: orders, to: t, kafka: {brokers: ["kafka.test:9092"], tls: {}, sasl: {mechanism: AWS_MSK_IAM, aws: {profile: msk}}}}]`, block), os.LookupEnv)
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", block, err, want)
		}
		if err != nil {
			continue
		}
		if b := c.AWSBlocks(c.Sources[0]); len(b) != 2 || b[0].Key != "postgres.aws" || b[1].Key != "kafka.sasl.aws" || b[1].Destination != "orders" {
			t.Errorf("%s: the blocks are %+v", block, b)
		}
		if strings.Contains(c.Redact(block), "hidden") {
			t.Errorf("%s: the external ID is not masked", block)
		}
	}
}
