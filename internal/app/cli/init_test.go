package cli

import (
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/cli/setup"
	"github.com/outrider-dev/outrider/internal/app/config"
)

func TestInitFromPrompts(t *testing.T) {
	t.Chdir(t.TempDir())
	wantFailure(t, exitUsage, "--db", "init")
	wantFailure(t, exitUsage, "name", "init", "--db", "sqlite:a.db", "--source", "a\nlisten: off")
	const database = `my "${shop}" #1: é.db`
	if code, out, errs := runWithInput(t, "\ufeff 'sqlite:"+database+"' \r\n\r\n", "init"); code != exitOK || !strings.Contains(out, "outrider migrate up -c outrider.yaml") {
		t.Fatalf("exit %d:\n%s%s", code, out, errs)
	}
	wantFailure(t, exitFailed, "already exists", "init", "--db", "sqlite:other.db")
	c, err := config.Load("outrider.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if s := c.Sources[0]; s.SQLite.Path != database || s.SQLite.IdlePoll != time.Second || s.Retention.Published != 7*24*time.Hour || s.Retention.Discarded != 30*24*time.Hour {
		t.Errorf("%+v, %+v", s.SQLite, s.Retention)
	}
	mustRun(t, "migrate", "up", "-c", "outrider.yaml")
	if findings := doctorFindings(t, "--ignore", "relay-stopped", "-c", "outrider.yaml"); len(findings) > 0 {
		t.Errorf("%+v", findings)
	}
}

func TestInitOmitsSecrets(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		db, to    string
		variables int
	}{
		{"postgres://app@localhost/shop", "kafka://localhost:9092/{aggregate_type}-events", 0},
		{"postgres://app:hunter2@localhost/shop", "amqp://app:hunter2@localhost:5672/orders/placed", 2},
		{"host=localhost dbname=shop password=hunter2", "nats://app:hunter2@localhost:4222/orders", 2},
		{"mysql://app:hunter2@localhost:3306/shop", "redis://:hunter2@localhost:6379/orders", 2},
		{"sqlite:shop.db", "sqs://eu-west-1/orders.fifo?endpoint=http://127.0.0.1:1", 0},
		{"sqlite:shop.db", "arn:aws:sns:eu-west-1:123456789012:{type}", 0},
		{"postgres://localhost/shop?password=hunter2", "log:events.jsonl", 1},
		{"sqlite:shop.db", "http://localhost:8080/hook?token=hunter2", 1},
	} {
		file := t.TempDir() + "/new.yaml"
		var view setup.InitView
		runInto(t, &view, "init", "-c", file, "--db", tc.db, "--to", tc.to)
		if text, err := os.ReadFile(file); err != nil || strings.Contains(string(text), "hunter2") || len(view.Variables) != tc.variables {
			t.Errorf("%+v: %v, %+v\n%s", tc, err, view, text)
		}
		setenv(t, "OUTRIDER_DB", tc.db)
		setenv(t, "OUTRIDER_BROKER_PASSWORD", "hunter2")
		setenv(t, "OUTRIDER_WEBHOOK_URL", tc.to)
		if out := mustRun(t, "config", "explain", "-c", file); strings.Contains(out, "hunter2") {
			t.Error(out)
		}
	}
}

func TestConfigExplain(t *testing.T) {
	t.Parallel()
	setenv(t, "TEST_LEVEL", "debug")
	setenv(t, "TEST_TTL", "")
	secret := writeVerbatim(t, "postgres://app:hunter2@localhost/shop")
	file := writeVerbatim(t, `log: {level: "${TEST_LEVEL}"}
relay: {lease_ttl: "${TEST_TTL:-20s}"}
sources:
- name: shop
  postgres: {dsn: {file: `+secret+`}}
  table: {name: legacy, status: {pending: [NEW, RETRY]}}
destinations: [{name: out, log: {}}]`)
	for key, want := range map[string]config.Setting{
		"LOG.level":            {Key: "log.level", Value: "debug", Origin: config.FromEnvironment, Line: 1, Variables: []string{"TEST_LEVEL"}},
		"relay.lease_ttl":      {Key: "relay.lease_ttl", Value: "20s", Origin: config.FromFile, Line: 2, UnsetVariables: []string{"TEST_TTL"}},
		"sources.postgres.dsn": {Key: "sources[0].postgres.dsn", Value: config.Redacted, Origin: config.FromSecretFile, Line: 5, SecretFile: secret, Secret: true},
		"pending[1]":           {Key: "sources[0].table.status.pending[1]", Value: "RETRY", Origin: config.FromFile, Line: 6},
		"grace":                {Key: "relay.grace", Value: "1s", Origin: config.FromDefault},
		"retention":            {Key: "sources[0].retention", Meaning: "nothing is deleted", Origin: config.FromDefault},
	} {
		var view setup.SettingsView
		if runInto(t, &view, "config", "explain", key, "-c", file); !reflect.DeepEqual(view.Settings, []config.Setting{want}) {
			t.Errorf("%s: got %+v, want %+v", key, view.Settings, want)
		}
	}
	if out := mustRun(t, "config", "explain", "--no-defaults", "-c", file); strings.Contains(out, "relay.grace") || !strings.Contains(out, file+":4") {
		t.Error(out)
	}
	wantFailure(t, exitUsage, "no key", "config", "explain", "grac", "-c", file)
}
