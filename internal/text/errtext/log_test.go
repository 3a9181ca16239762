package errtext

import (
	"log/slog"
	"strings"
	"testing"
)

func TestLogged(t *testing.T) {
	t.Parallel()
	for message, want := range map[string]string{
		"the task timed out without a response (timeout: 1m30s)":          `error="the task timed out without a response (timeout: 1m30s)"`,
		"ERROR: no user ann (SQLSTATE 23514)":                             `error="SQLSTATE 23514: [masked]"`,
		"Error 1062 (23000): Duplicate entry 'ann'":                       `error="Error 1062 (23000): [masked]"`,
		"the task timed out: ann":                                         `error="the task timed out: [masked]"`,
		"no user ann":                                                     `error=[masked]`,
		"the endpoint returned 200 OK with an HTML page: ann":             `error="the endpoint returned 200 OK with an HTML page: [masked]"`,
		"no rule matches the event":                                       `error="no rule matches the event"`,
		"tls: first record does not look like a TLS handshake":            `error="tls: first record does not look like a TLS handshake"`,
		"connection lost before the response: EOF":                        `error="connection lost before the response: EOF"`,
		"no user ann: EOF":                                                `error=EOF`,
		"the endpoint returned 502 Bad Gateway: dial tcp ann:80: timeout": `error="the endpoint returned 502 Bad Gateway: [masked]"`,
		"dial tcp [::1]:9092: connect: connection refused":                `error="connection refused: [masked]" address=[::1]:9092`,
		"dial tcp: lookup kafka.test on 10.0.0.2:53: no such host":        `error="no such host: [masked]" address=kafka.test`,
		`the event has no header.tenant, which the template "a" requires`: `error="the event has no header.tenant: [masked]"`,
	} {
		var out strings.Builder
		slog.New(slog.NewTextHandler(&out, nil)).Warn("failed", "error", Logged(message), Unreachable(message))
		if !strings.HasSuffix(out.String(), want+"\n") {
			t.Errorf("%q is logged as %s", message, &out)
		}
	}
}

func TestDetailsAreOnlyAtTheDebugLevel(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	log := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}))
	WithDetails(WithDetails(log).With("id", 1)).Warn("failed", "error", Logged("no user ann"))
	WithDetails(WithoutDetails(log).With("id", 2)).Warn("failed", "error", Logged("no user ann"))
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 3 || strings.Count(out.String(), "ann") != 1 || !strings.Contains(lines[1], "level=DEBUG") || !strings.Contains(lines[1], `id=1 error="no user ann"`) {
		t.Error(&out)
	}
}

func TestSummarySaysWhereTheWholeErrorIs(t *testing.T) {
	t.Parallel()
	for message, masked := range map[Logged]bool{"no user ann": true, "connection refused": false} {
		var out strings.Builder
		WithDetails(slog.New(slog.NewTextHandler(&out, nil))).Warn("failed", "error", message)
		if strings.Contains(out.String(), "outrider explain") != masked || strings.Contains(out.String(), "ann") {
			t.Error(&out)
		}
	}
}

func TestOwnErrorsAreWholeOnlyInTheApplication(t *testing.T) {
	for name, c := range map[string]struct {
		policy func(*slog.Logger) *slog.Logger
		whole  bool
	}{
		"no policy":           {func(l *slog.Logger) *slog.Logger { return l }, false},
		"worker":              {ForWorker, true},
		"worker of a relay":   {func(l *slog.Logger) *slog.Logger { return ForWorker(WithDetails(l)) }, false},
		"worker of a service": {func(l *slog.Logger) *slog.Logger { return ForWorker(InApplication(WithDetails(l))) }, true},
		"masking rules":       {func(l *slog.Logger) *slog.Logger { return ForWorker(InApplication(WithoutDetails(l))) }, false},
	} {
		var out strings.Builder
		c.policy(slog.New(slog.NewTextHandler(&out, nil))).With("id", 1).Warn("failed", "error", Own("smtp: 451 token=hunter2"), "response", Logged("kim"))
		if text := out.String(); strings.Contains(text, "smtp: 451") != c.whole || strings.Contains(text, "kim") || strings.Contains(text, "hunter2") {
			t.Errorf("%s: %s", name, text)
		}
	}
}
