package config

import "testing"

func TestS3EndpointDefaultsToRegion(t *testing.T) {
	t.Parallel()
	for region, want := range map[string]string{
		"eu-west-1":      "https://s3.eu-west-1.amazonaws.com",
		"us-gov-west-1":  "https://s3.us-gov-west-1.amazonaws.com",
		"cn-north-1":     "https://s3.cn-north-1.amazonaws.com.cn",
		"us-iso-east-1":  "",
		"eusc-de-east-1": "",
		"auto":           "",
	} {
		if got := (&S3{Region: region, AWS: &AWSLogin{}}).URL(); got != want {
			t.Errorf("%s: got %q, want %q", region, got, want)
		}
	}
	if got := (&S3{Endpoint: "http://127.0.0.1", Region: "eu-west-1", AWS: &AWSLogin{}}).URL(); got != "http://127.0.0.1" {
		t.Errorf("the endpoint was replaced by %q", got)
	}
}
