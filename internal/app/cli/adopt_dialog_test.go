package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/creack/pty"

	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/app/cli/setup"
)

const endOfInput = "\x04"

// adoptOnTerminal runs adopt with a pseudo-terminal as standard input and standard error. It returns
// standard output and what the terminal showed.
func adoptOnTerminal(t *testing.T, a *adoption, typed string, flags ...string) (out, shown string, code int) {
	t.Helper()
	terminal, tty, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	// The last characters end a dialog that asks more than expected.
	if _, err := terminal.WriteString(typed + endOfInput); err != nil {
		t.Fatal(err)
	}
	screen := make(chan string)
	go func() {
		text, _ := io.ReadAll(terminal) // it ends with an error when tty is closed
		screen <- string(text)
	}()
	var stdout strings.Builder
	code = Run(t.Context(), append([]string{"adopt", "--db", a.dsn, "--table", a.table}, flags...), tty, &stdout, tty)
	tty.Close()
	return stdout.String(), <-screen, code
}

func TestAdoptDialog(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "sqlite", "t", `create table t (id integer primary key, aggregate_id text, payload text, shipped boolean);
		insert into t values (1, 'a', '{}', true), (2, 'a', '{}', false)`)
	const question = "Which column does your publisher update"

	out, shown, code := adoptOnTerminal(t, a, "7\nmissing\n1\n"+"\n", "--to=log:")
	for _, want := range []string{question, "shipped may record delivery", "1) shipped", "there is no choice 7", "column missing does not exist", "status.column: shipped"} {
		if !strings.Contains(shown, want) {
			t.Errorf("the terminal did not show %q:\n%s", want, shown)
		}
	}
	if code != exitOK || !strings.Contains(out, "column: shipped") || strings.Contains(out, "required") {
		t.Errorf("exit %d:\n%s", code, out)
	}
	mustRun(t, "config", "validate", "-c", writeConfig(t, out))

	for _, typed := range []string{"", strings.Repeat("skip\n", 3)} {
		out, shown, code := adoptOnTerminal(t, a, typed)
		if code != exitOK || !strings.Contains(out, "required: "+question) || !strings.Contains(shown, "Still required in the output: status.column") {
			t.Errorf("after %q: exit %d:\n%s\n%s", typed, code, out, shown)
		}
	}
	for _, flag := range []string{"--no-input", "--check", "--output=json"} {
		if _, shown, _ := adoptOnTerminal(t, a, "", flag); strings.Contains(shown, question) {
			t.Errorf("%s asked:\n%s", flag, shown)
		}
	}

	const query = "--query=select * from t where shipped = ? order by id limit ?"
	out, shown, code = adoptOnTerminal(t, a, "no\nfalse\n", query)
	if code != exitOK || !strings.Contains(shown, "placeholder in: shipped = ?") || !strings.Contains(shown, "shipped> ") || !strings.Contains(shown, "single quotes") || !strings.Contains(out, "the same rows now: 1 row, with ID 2") {
		t.Errorf("exit %d:\n%s\n%s", code, out, shown)
	}
	if out, shown, code = adoptOnTerminal(t, a, "skip\n", query); code != exitUsage || out != "" || !strings.Contains(shown, "values are unknown") {
		t.Errorf("exit %d:\n%s\n%s", code, out, shown)
	}
}

func TestAdoptDialogTakesDefault(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "sqlite", "t", `create table t (id integer primary key, aggregate_id text, payload text); insert into t values (1, 'a', '{}')`)
	for typed, want := range map[string]string{"\n\n": "delivered: delete", "2\n1\n\n": "from: now", "\n99\n2\naggregate_id\n\n": "order: [aggregate_id]"} {
		out, shown, code := adoptOnTerminal(t, a, typed)
		if code != exitOK || !strings.Contains(shown, "delivered [1]> ") || !strings.Contains(shown, "2) the events of a key are sent in the order of id") || !strings.Contains(out, want) {
			t.Errorf("after %q: exit %d:\n%s\n%s", typed, code, out, shown)
		}
	}
}

func TestResolveAnswer(t *testing.T) {
	t.Parallel()
	choices := adopt.Question{Choices: []adopt.Choice{{Answer: "a"}, {Answer: "b"}}, Default: "b"}
	for typed, want := range map[string]string{"": "b", "1": "a", `"1"`: `"1"`, "c": "c", "0": "", "3": ""} {
		if got, err := setup.ResolveAnswer(choices, typed); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v", typed, got, err)
		}
	}
	if got, err := setup.ResolveAnswer(adopt.Question{}, "1"); got != "1" || err != nil {
		t.Errorf("without choices, a number is a value: got %q, %v", got, err)
	}
	if _, err := setup.ResolveAnswer(adopt.Question{}, ""); err == nil {
		t.Error("an empty answer was accepted without a default")
	}
}

// No server knows this zone, as one without time zone tables knows none.
func TestAdoptDialogPrintsTheHintOfAnError(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "mysql", "t", `create table t (id bigint primary key, aggregate_id text, payload text, created_at datetime, published_at datetime);
		insert into t values (1, 'a', '{}', utc_timestamp() + interval 317 minute, null)`)
	_, shown, _ := adoptOnTerminal(t, a, "Asia/Atlantis\n", "--to=log:")
	wantOutput(t, shown, `zone "Asia/Atlantis": unknown time zone`, "hint: use UTC or an offset such as +09:00; named zones require the server's time zone tables")
}
