package config

import (
	"strings"
	"testing"
)

func TestAWSDestinationURLs(t *testing.T) {
	t.Parallel()
	for to, want := range map[string]string{
		"sqs://eu-west-1/orders.fifo":                             "aws_sqs sqs://eu-west-1/orders.fifo",
		"sqs://local/{type}?endpoint=http://127.0.0.1:1":          "aws_sqs sqs://local/{type}",
		"sns://eu-west-1/123456789012/orders":                     "aws.sns sns://eu-west-1/123456789012/orders",
		"arn:aws:sns:eu-west-1:123456789012:{type}":               "aws.sns arn:aws:sns:eu-west-1:123456789012:{type}",
		"arn:aws-cn:sqs:cn-north-1:123456789012:orders":           "aws_sqs arn:aws-cn:sqs:cn-north-1:123456789012:orders",
		"https://sqs.eu-west-1.amazonaws.com/123456789012/orders": "aws_sqs https://sqs.eu-west-1.amazonaws.com/123456789012/orders",
		"https://sqs.example.com/123456789012/orders":             "http https://sqs.example.com/123456789012/orders",
		"sns://eu-west-1/orders":                                  "a topic name requires the account",
		"sqs://localhost:9324/orders":                             "must have a region",
		"sqs://localhost/orders":                                  "expected a region",
		"sqs://eu-west-1/orders?profile=p":                        "only the option endpoint",
		"sqs://eu-west-1/orders.{type}":                           "a queue name has 1 to 80",
		"arn:aws:kinesis:eu-west-1:123456789012:stream":           "unsupported scheme",
	} {
		var got string
		if c, err := Adhoc("sqlite:x", to); err != nil {
			got = err.Error()
		} else {
			got = c.Destinations[0].MessagingSystem() + " " + c.Destinations[0].Address()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", to, got, want)
		}
	}
}
