package cli

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/store"
)

// wrongStore cannot be looked into, and says what to do as packages do that do
// not know how it was named.
type wrongStore struct {
	fakeStore
	hint string
}

func (s *wrongStore) List(context.Context, store.ListParams) (store.Page, error) {
	return store.Page{}, outrider.WithHint(errors.New("it is wrong"), s.hint)
}

// Commands in hints name the database as the command line did.
func TestHintsNameTheDatabase(t *testing.T) {
	dsn := []string{"list", "--db", "sqlite:x"}
	file := []string{"list", "-c", "testdata/two.yaml", "--source", "stock"}
	const ofFile = " -c testdata/two.yaml --source stock"
	for _, test := range []struct {
		hint string
		args []string
		want string
	}{
		{"run `outrider migrate up`, or look", dsn, "run `outrider migrate up --db sqlite:x`, or look"},
		{"run `outrider migrate up`, or look", file, "run `outrider migrate up" + ofFile + "`, or look"},
		{"see `outrider rebase --dry-run`, then `outrider rebase`", file, "see `outrider rebase --dry-run" + ofFile + "`, then `outrider rebase" + ofFile + "`"},
		{"create it with: outrider migrate up --db DSN", file, "create it with: outrider migrate up" + ofFile},
		{"create it with: outrider migrate up --db sqlite:y", dsn, "create it with: outrider migrate up --db sqlite:y"},
		{"outrider migrate status --set rows", dsn, "outrider migrate status --set rows --db sqlite:x"},
		{"outrider status --db sqlite:y; nothing else", dsn, "outrider status --db sqlite:y; nothing else"},
		{"outrider status -c y", dsn, "outrider status -c y"},
		{"outrider list --state failed", dsn, "outrider list --state failed"},
	} {
		expectation{test.hint, &wrongStore{hint: test.hint}, test.args, []string{"hint: " + test.want + "\n"}, nil}.check(t)
	}
	t.Setenv("OUTRIDER_DB", "sqlite:x")
	expectation{"in the environment", &wrongStore{hint: "outrider migrate up --db DSN"}, []string{"list"}, []string{"hint: outrider migrate up --db DSN\n"}, nil}.check(t)
}

// With several sources, what comes next is about one of them.
func TestStatusNamesTheSource(t *testing.T) {
	t.Parallel()
	file := []string{"status", "-c", "testdata/two.yaml"}
	failed := store.DestinationStatus{Name: "orders", Failed: store.Count{N: 1}}
	for _, x := range []expectation{
		{"failed", &countStore{destinations: []store.DestinationStatus{failed}}, file, []string{"next: outrider failures -c testdata/two.yaml --source shop\n"}, nil},
		{"moved", &fakeStore{moved: true}, file, []string{
			"next: outrider rebase --dry-run -c testdata/two.yaml --source shop\n",
			"`outrider rebase --dry-run -c testdata/two.yaml --source stock`, then run `outrider rebase -c testdata/two.yaml --source stock`\n",
		}, nil},
		{"unregistered", &quietStore{}, file, []string{"next: outrider doctor -c testdata/two.yaml --source shop\n"}, nil},
		{"one source", &quietStore{}, []string{"status", "--db", "sqlite:x"}, []string{"next: outrider list --db sqlite:x\n"}, []string{"--source"}},
	} {
		x.check(t)
	}
}

// quietStore has a relay and nothing to do.
type quietStore struct{ fakeStore }

func (*quietStore) Status(context.Context) (store.Status, error) {
	return store.Status{Relays: []store.RelayStatus{{Name: "a/1"}}}, nil
}

// What is suggested about one of several destinations does not reach the others.
func TestShowNamesTheDestination(t *testing.T) {
	t.Parallel()
	done := store.Entry{Destination: "a", Row: "18", State: store.Published}
	failed := store.Entry{Destination: "b", Row: "18", State: store.Failed}
	waiting := store.Entry{Destination: "c", Row: "18", State: store.Waiting}
	show := []string{"show", "18", "--db", "sqlite:x"}
	for _, x := range []expectation{
		{"failed with one of two", &severalStore{stand: []store.Entry{done, failed}}, show, []string{"outrider skip 18 --destination b --db sqlite:x\n", "next: outrider retry 18 --destination b --db sqlite:x\n"}, nil},
		{"waits with one of two", &severalStore{stand: []store.Entry{done, waiting}}, show, []string{"next: outrider retry 18 --destination c --db sqlite:x\n"}, nil},
		{"only one", &severalStore{stand: []store.Entry{failed}}, show, []string{"outrider skip 18 --db sqlite:x\n", "next: outrider retry 18 --db sqlite:x\n"}, []string{"--destination"}},
	} {
		x.check(t)
	}
}

// So do those in the log of a relay, also of one of several sources.
func TestLoggedHintsNameTheDatabase(t *testing.T) {
	t.Parallel()
	const hint = "run `outrider migrate up`, or look"
	for _, test := range []struct {
		name string
		a    selection.Table
		want string
	}{
		{"one source", selection.Table{HintFlags: " -c one.yaml"}, "run `outrider migrate up -c one.yaml`, or look"},
		{"several", selection.Table{Flags: selection.Flags{File: "two.yaml"}, Config: &config.Config{Sources: make([]config.Source, 2)}}, "run `outrider migrate up -c two.yaml --source stock`, or look"},
		{"none", selection.Table{}, hint},
	} {
		for _, format := range []string{"text", "json"} {
			var errs strings.Builder
			a := test.a
			a.Invocation = &command.Invocation{Printer: output.Printer{Err: &errs, Redact: func(s string) string { return s }}}
			log := a.Logger(config.Log{Level: "info", Format: format})
			log.With("source", "stock").With("lease", 1).Warn("it is so", "hint", hint, "n", 5)
			if got := errs.String(); !strings.Contains(got, test.want) || !strings.Contains(got, "stock") || !strings.Contains(got, "lease") || !strings.Contains(got, "it is so") || !strings.Contains(got, "5") {
				t.Errorf("%s, %s: no %q in %s", test.name, format, test.want, got)
			}
		}
	}
}

// What hints print can be given as it stands: a value that begins with - is no
// flag of its own.
func TestOption(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{"a": " --key a", "-x": " --key=-x", "- a": " --key='- a'"} {
		if got := output.Option("key", value); got != want {
			t.Errorf("%q: %s, want %s", value, got, want)
		}
	}
}
