package embedded

import (
	"log/slog"
	"strings"
	"testing"
)

func TestOtherBrokersAreLogged(t *testing.T) {
	t.Setenv("TEST_BROKER", "b:9092")
	for brokers, want := range map[string]string{
		`{brokers: ["staging:9092"]}`:             "staging:9092",
		`{brokers: ["a:9092", "b:9093"]}`:         "a:9092,b:9093",
		`{brokers: ["b:9092", "A:9092"]}`:         "",
		`{brokers: ["a:9092", "${TEST_BROKER}"]}`: "",
		`{}`: "",
	} {
		s := application()
		s.FileText = "destinations: [{name: orders, kafka: " + brokers + "}]"
		var log strings.Builder
		(&child{settings: s, config: separateRelay(t, s), log: slog.New(slog.NewTextHandler(&log, nil))}).warnOfOtherBrokers()
		if got := log.String(); strings.Contains(got, "brokers="+want+" application_brokers=PLAINTEXT://a:9092,b:9092") == (want == "") || want == "" && got != "" {
			t.Errorf("%s: the log is %q", brokers, got)
		}
	}
}
