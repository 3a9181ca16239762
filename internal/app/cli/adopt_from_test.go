package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestAdoptRequiresFromForExistingRows(t *testing.T) {
	t.Parallel()
	a := newAdoptionOn(t, "mysql", "orders", `create table orders (id bigint auto_increment primary key, payload text)`)
	log, await := logDestination(t, "out", "")
	args := []string{"adopt", "--db", a.dsn, "--table", "orders", "--to", "kafka://127.0.0.1:1/orders"}
	if text := mustRun(t, args...); !strings.Contains(text, "    from: earliest") {
		t.Errorf("an empty table needs no answer:\n%s", text)
	}

	a.exec(t, `insert into orders (payload) values ('{}')`+strings.Repeat(`, ('{}')`, 19))
	view, _ := adoptJSON(t, "", args[1:]...)
	i := slices.IndexFunc(view.Questions, func(q adopt.Question) bool { return q.Key == "from" })
	if i < 0 || view.Questions[i].Default != "" || !strings.Contains(view.Questions[i].Evidence[0], "20 rows") {
		t.Fatalf("got the questions %+v, want from without a default", view.Questions)
	}
	blank := regexp.MustCompile(`(?m)^(#? +from:) +# required`)
	for _, flags := range [][]string{{"--embedded"}, nil} {
		if text := mustRun(t, slices.Concat(args[:5], flags)...); !blank.MatchString(text) {
			t.Errorf("with %v, from is not required:\n%s", flags, text)
		}
	}

	text := "listen: \"off\"\n" + answerLikely(regexp.MustCompile(`(?m)^( +delivered:) .*`).ReplaceAllString(view.Config, "$1 note"))
	wantFailure(t, exitFailed, "from: has no value; enter earliest", "config", "validate", "-c", writeConfig(t, text))
	mustRun(t, "config", "validate", "-c", writeConfig(t, blank.ReplaceAllString(text, "$1 now #")))

	source, _, _ := strings.Cut(text, "\ndestinations:")
	relayWhile(t, writeConfig(t, source+"\ndestinations: ["+strings.Replace(log, "{name: out", "{name: out, from: now", 1)+"]\n"), func() {
		awaitRegistration(t, a)
		a.exec(t, `insert into orders (payload) values ('{}')`)
		await(1)
	})
}

func awaitRegistration(t *testing.T, a *adoption) {
	t.Helper()
	testkit.Until(t, "the relay has started", func() bool { return a.value(t, "select count(*) from outbox_row_leases") != "0" })
}
