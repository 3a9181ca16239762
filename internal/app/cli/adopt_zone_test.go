package cli

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// The application writes the time of Seoul to all TIMESTAMP columns, and the server is in UTC.
func TestAdoptOffersTheZoneForTimesInWhere(t *testing.T) {
	t.Parallel()
	const query = `select * from mail_jobs where status = 'PENDING' and (next_attempt_at is null or next_attempt_at <= now())
		or status = 'RUNNING' and locked_until < now()`
	a := newAdoptionOn(t, "mysql", "mail_jobs", strings.ReplaceAll(`create table mail_jobs (id int primary key, payload text, status varchar(20) not null, attempts int not null,
			created_at timestamp null, next_attempt_at timestamp null, locked_until timestamp null,
			updated_at timestamp null default current_timestamp on update current_timestamp);
		insert into mail_jobs values (1, '{}', 'DONE', 1, SEOUL, null, null, SEOUL), (2, '{}', 'FAILED', 5, SEOUL, null, null, SEOUL),
			(3, '{}', 'RUNNING', 1, SEOUL, null, SEOUL + interval 1 hour, SEOUL), (4, '{}', 'RUNNING', 1, SEOUL, null, SEOUL - interval 20 second, SEOUL)`,
		"SEOUL", "now() + interval 9 hour"))
	var runs atomic.Int64
	endpoint := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { runs.Add(1) }))
	defer endpoint.Close()
	setenv(t, "OUTRIDER_DSN", a.dsn)
	setenv(t, "WEBHOOK_SECRET", "whsec_"+strings.Repeat("a", 44))
	text := mustRun(t, "adopt", "--tasks", "--db", a.dsn, "--table", "mail_jobs", "--to", endpoint.URL, "--query", query)
	t.Log(text)
	const zone = `{zone: "+09:00", columns: [created_at, next_attempt_at, locked_until, updated_at]}`
	offer := regexp.MustCompile(regexp.QuoteMeta("- "+zone) + `  \(also set (where: .*)\)\n`).FindStringSubmatch(text)
	if offer == nil {
		t.Fatal("no choice has all columns and the converted condition")
	}
	for _, statement := range printedStatement.FindAllStringSubmatch(text, -1) {
		a.exec(t, statement[1])
	}
	replace := func(text, key, line string) string {
		return regexp.MustCompile(`(?m)^      `+key+`:.*`).ReplaceAllLiteralString(text, "      "+line)
	}
	text = replace(text, "ignore_columns", "ignore_columns: [updated_at]")
	answer := func(zone string) string {
		return "listen: \"off\"\n" + answerLikely(replace(text, "timestamp_zone", "timestamp_zone: "+zone))
	}
	check := func(text string) string {
		var out strings.Builder
		runCommand(t.Context(), t, []string{"adopt", "--check", "--tasks", "--table", "mail_jobs", "-c", writeConfig(t, text)}, strings.NewReader(""), &out, &out)
		return out.String()
	}

	earlier := check(answer(`{zone: "+09:00", columns: [created_at, next_attempt_at]}`))
	if !strings.Contains(earlier, "where compares locked_until") || !strings.Contains(earlier, "add updated_at to the columns") {
		t.Errorf("--check does not name the omitted columns:\n%s", earlier)
	}
	if said := check(answer(zone)); !strings.Contains(said, "where reads column locked_until and the current time") {
		t.Errorf("an answer without the converted condition was accepted:\n%s", said)
	}
	complete := replace(answer(zone), "where", offer[1])
	if said := check(complete); strings.Contains(said, "-zone:") || !strings.Contains(said, "# no-index:") {
		t.Errorf("--check reports the complete answer:\n%s", said)
	}
	relayWhile(t, writeConfig(t, complete), func() {
		testkit.Until(t, "the abandoned job has run", func() bool {
			return a.value(t, `select count(*) from mail_jobs where id = 4 and status = 'DONE' and updated_at > now() + interval 8 hour`) == "1"
		})
	})
	if runs.Load() != 1 {
		t.Errorf("%d jobs ran, want 1", runs.Load())
	}
}
