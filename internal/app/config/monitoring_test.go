package config

import (
	"os"
	"strings"
	"testing"
)

func TestMonitoringProblems(t *testing.T) {
	for _, test := range []struct{ source, destination, top, want string }{
		{destination: "sla: {max_age: 0s}", want: "sla.max_age"},
		{destination: "sla: {event_types: [{type: other, max_age: 1m}]}", want: "use sla.max_age"},
		{destination: "sla: {event_types: [{type: A, max_age: 1m}, {type: A, max_age: 2d}]}", want: "listed twice"},
		{source: "heartbeat: {}, table: {name: events}", want: "cannot be used with an adopted table"},
		{top: "tracing: {endpoint: '127.0.0.1:4318'}", want: "is not an HTTP URL"},
		{top: "tracing: {endpoint: 'http://user:s3cr3t@127.0.0.1'}", want: "put credentials in tracing.headers"},
		{top: "tracing: {endpoint: 'http://127.0.0.1', tls: {}}", want: "requires an https endpoint"},
		{top: "tracing: {endpoint: 'http://127.0.0.1', headers: [{name: a b, value: s3cr3t}]}", want: "not a valid HTTP header"},
	} {
		text := "sources: [{name: s, sqlite: {path: x}, " + test.source + "}]\ndestinations: [{name: d, log: {}, " + test.destination + "}]\n" + test.top
		_, err := Parse("outrider.yaml", []byte(text), os.LookupEnv)
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "s3cr3t") {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
