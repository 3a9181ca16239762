package config

import (
	"strings"
	"testing"
)

func TestPubSubProblems(t *testing.T) {
	t.Parallel()
	for keys, want := range map[string]string{
		"pubsub: {project: p, emulator: 'h:1'}, to: '{type}'":                                                 "",
		"pubsub: {project: p, default_credentials: true}, to: orders":                                         "region: us-east1",
		"pubsub: {project: p, default_credentials: true, endpoint: 'pubsub.googleapis.com:443'}, to: orders":  "global endpoint",
		"pubsub: {project: p, default_credentials: true, ordering_keys: false}, to: orders":                   "",
		"pubsub: {project: p, default_credentials: true, region: us-east1}, to: projects/other/topics/orders": "",
		"pubsub: {project: p}, to: orders":                                                                    "has no credentials",
		"pubsub: {project: projects/p, emulator: 'h:1'}, to: orders":                                          "is not a project ID",
		"pubsub: {project: p, emulator: 'http://h:1'}, to: orders":                                            "expected host:port",
		"pubsub: {project: p, emulator: 'h:1', credentials_file: k}, to: orders":                              "cannot be combined",
		"pubsub: {project: p, default_credentials: true, credentials_file: k}, to: orders":                    "cannot be combined",
		"pubsub: {project: p, credentials_file: k, region: us-east1-b}, to: orders":                           "is not a region",
		"pubsub: {project: p, credentials_file: k, region: us-east1, endpoint: h:1}, to: abc":                 "cannot be combined",
		"pubsub: {project: p, emulator: 'h:1'}, to: 'google-{type}'":                                          "does not begin with goog",
		"pubsub: {project: p, emulator: 'h:1'}, to: orders, dead_letter: topics/dead":                         "projects/PROJECT/topics/ID",
	} {
		text := "sources: [{name: s, sqlite: {path: x}}]\ndestinations: [{name: d, from: earliest, " + keys + "}]\n"
		_, err := Parse("f", []byte(text), func(string) (string, bool) { return "", false })
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", keys, err, want)
		}
	}
}

func TestPubSubURL(t *testing.T) {
	for _, c := range []struct{ url, variable, want string }{
		{"pubsub://shop/orders?region=us-east1", "", "region: us-east1\n      default_credentials: true\n"},
		{"pubsub://shop/{type}-events", "", "?region=us-east1"},
		{"pubsub://shop/orders?emulator=h:1", "other:2", "h:1"},
		{"pubsub://shop/orders?region=us-east1", "other:2", "other:2"},
		{"pubsub://shop/orders?regoin=us-east1", "", "unknown, empty or repeated option"},
		{"pubsub://shop/orders?emulator=", "", "unknown, empty or repeated option"},
		{"pubsub://shop?region=us-east1", "", "needs a host and a target"},
		{"pubsub://me:hunter2@shop/orders", "", "is not a project ID"},
	} {
		t.Setenv("PUBSUB_EMULATOR_HOST", c.variable)
		text, _, err := Starter(StarterOptions{File: "f", DB: "sqlite:x", To: c.url, Source: "s", Destination: "d"})
		got := strings.ReplaceAll(string(text), `"`, "")
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: want %q in:\n%s", c.url, c.want, got)
		}
	}
}
