package cli

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli/setup"
	"github.com/outrider-dev/outrider/internal/testkit"
)

const shopOutbox = `create table shop_outbox (id int primary key, aggregate_id text, topic text, message_body text, status text, next_retry_at timestamp null);
	insert into shop_outbox values (1, 'o1', 'sales', '1', 'SENT', null), (2, 'o1', 'sales', '2', 'NEW', null), (3, 'o2', null, '3', 'NEW', null),
		(4, 'o3', 'sales', '4', 'NEW', '2037-01-01'), (5, 'o4', 'sales', '5', 'CANCELLED', null), (6, 'o5', 'sales', '6', 'FAILED', null)`

// answerShop answers the questions about shopOutbox.
func answerShop(config string) string {
	return answerLikely(strings.NewReplacer(" pending: ", " pending: NEW ", " on_delivery: ", " on_delivery: (none) ").Replace(config))
}

func TestAdoptPreview(t *testing.T) {
	t.Parallel()
	for _, kind := range testkit.Variants(t, "postgres", "mysql", "sqlite") {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			a := newAdoption(t, kind, "shop_outbox", shopOutbox)
			setenv(t, "OUTRIDER_DSN", a.dsn)
			file := writeConfig(t, answerShop(mustRun(t, "adopt", "--db", a.dsn, "--table", a.table, "--to", "kafka://127.0.0.1:9092")))
			for _, source := range []string{"--db=" + a.dsn, "--config=" + file} {
				var p setup.AdoptPreview
				if err := json.Unmarshal([]byte(mustRun(t, "adopt", source, "--table", a.table, "--preview", "--output=json")), &p); err != nil {
					t.Fatal(err)
				}
				if p.Send != 3 || p.Later != 1 || p.LeftAlone != 2 || p.Unrecognized != 1 || len(p.Messages) != 2 {
					t.Fatalf("%+v", p)
				}
				if m := p.Messages[0]; m.Topic != "sales" || m.Key != "o1" || *m.Payload != "2" || !strings.Contains(p.Messages[1].Problem, "no_target") {
					t.Errorf("%+v", p.Messages)
				}
			}
			text := mustRun(t, "adopt", "--db", a.dsn, "--table", a.table, "--preview", "--to", "kafka://127.0.0.1:9092/everything")
			for _, want := range []string{"3 (2 now, 1 when due)", "everything  o1", "target-ignored"} {
				if !strings.Contains(text, want) {
					t.Errorf("no %q in\n%s", want, text)
				}
			}
			if _, err := a.db.Exec(`select 1 from outbox_migrations`); err == nil || a.value(t, `select count(*) from shop_outbox where status = 'NEW'`) != "3" {
				t.Error("the preview changed the database")
			}
		})
	}
}

func TestAdoptRefusals(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "sqlite", "t", `create table t (id integer primary key, payload text, shipped boolean)`)
	for flags, want := range map[string]string{
		"--preview": "shipped may record delivery", "--check --preview": "cannot be used", "--limit=101": "between",
		"--to=amqp://u:hunter2@127.0.0.1": "needs a host and a target", "--tasks --to=amqp://u:hunter2@127.0.0.1/a/b": "HTTP endpoint",
	} {
		var out strings.Builder
		code := Run(t.Context(), append([]string{"adopt", "--db", a.dsn, "--table", "t"}, strings.Fields(flags)...), strings.NewReader(""), io.Discard, &out)
		if code == exitOK || !strings.Contains(out.String(), want) || strings.Contains(out.String(), "hunter2") {
			t.Errorf("%s: exit %d: %s", flags, code, &out)
		}
	}
}

func TestAdoptToKeepsSecretsOut(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "sqlite", "shop_outbox", shopOutbox)
	text := mustRun(t, "adopt", "--db", a.dsn, "--table", a.table, "--to", "amqp://u:hunter2@127.0.0.1/shop")
	if strings.Contains(text, "hunter2") || !strings.Contains(text, `to: "shop/{header.topic}"`) || !strings.Contains(text, "use skip.\n    order: block\n") {
		t.Error(text)
	}
	setenv(t, "OUTRIDER_BROKER_PASSWORD", "hunter2")
	mustRun(t, "config", "validate", "-c", writeConfig(t, answerShop(text)))
}

func TestAdoptToDeliversUnknownAndFutureTimes(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "postgres", "t", `create table t (id serial primary key, payload text, created_at timestamptz, sent_at timestamptz);
		insert into t values (1, '1', null), (2, '2', now() + interval '3h')`)
	setenv(t, "OUTRIDER_DSN", a.dsn)
	events := filepath.Join(t.TempDir(), "events")
	file := writeConfig(t, "listen: \"off\"\n"+mustRun(t, "adopt", "--db", a.dsn, "--table", "t", "--to", "log:"+events))
	mustRun(t, "migrate", "up", "-c", file)
	p := start(t, "run", "-c", file)
	testkit.Until(t, "both rows are sent", func() bool { return a.value(t, `select count(sent_at) from t`) == "2" })
	p.signal(t, syscall.SIGTERM)
	if code := p.end(t); code != exitOK || !strings.Contains(p.said(), "in the future") {
		t.Errorf("exit %d:\n%s", code, p.said())
	}
	if sent, err := os.ReadFile(events); err != nil || strings.Count(string(sent), "created_at") != 1 {
		t.Errorf("want one creation time: %s, %v", sent, err)
	}
}
