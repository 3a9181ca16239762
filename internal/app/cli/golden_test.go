package cli

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/inspect"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/cli/serve"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/store"
)

var update = flag.Bool("update", false, "write the golden files")

// call runs a command line against a store and gives back all that it printed.
func call(t *testing.T, st store.SQLStore, args ...string) string {
	t.Helper()
	if st != nil {
		if _, found := environmentOf(t); found {
			t.Fatal("a child process cannot use the test's store: do not combine it with setenv or chdir")
		}
		return callWithin(t.Context(), st, args...)
	}
	var out, errs strings.Builder
	code := runCommand(t.Context(), t, args, strings.NewReader(""), &out, &errs)
	return formatCall(args, out.String(), errs.String(), code)
}

func callWithin(ctx context.Context, st store.SQLStore, args ...string) string {
	var out, errs strings.Builder
	a := &command.Invocation{Ctx: ctx, In: strings.NewReader(""), Printer: output.Printer{Out: &out, Err: &errs}, Open: drivers.OpenInspector}
	if st != nil {
		a.Open = func(_ context.Context, src config.Source, _ *slog.Logger) (store.SQLStore, error) {
			if src.Secondary() && src.Name == "db" { // the task table that --db looks for
				return nil, migrate.ErrMissing
			}
			return st, nil
		}
		a.OpenDB = openEmptyDB
	}
	code := run(a, args)
	return formatCall(args, out.String(), errs.String(), code)
}

func formatCall(args []string, out, errs string, code int) string {
	var b strings.Builder
	fmt.Fprintf(&b, "$ outrider")
	for _, arg := range args {
		b.WriteString(" " + output.Quote(arg))
	}
	fmt.Fprintf(&b, "\n%s", out)
	if errs != "" {
		fmt.Fprintf(&b, "--- standard error\n%s", errs)
	}
	fmt.Fprintf(&b, "--- exit %d\n\n", code)
	return b.String()
}

func golden(t *testing.T, name, got string) {
	t.Helper()
	file := filepath.Join("testdata", name+".golden")
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s differs (-want +got); go test ./internal/app/cli -run %s -update\n%s", file, t.Name(), diff)
	}
}

const db = "postgres://app:s3cr3t@db/shop"

func TestLook(t *testing.T) {
	t.Parallel()
	for name, calls := range map[string][][]string{
		"status": {
			{"status", "--db", db}, {"status", "--db", db, "-o", "json"}, {"status", "-c", "testdata/two.yaml"},
			{"status", "-c", "testdata/two.yaml", "--source", "shop"},
		},
		"list": {
			{"list", "--db", db}, {"list", "--db", db, "-o", "json", "--limit", "2"},
			{"list", "--db", db, "--limit", "2", "--state", "failed", "--key", "it's", "--destination", "orders"},
			{"list", "--db", db, "--type", "None"}, {"list", "--db", db, "--type", "None", "-o", "json"},
			{"list", "--db", db, "--type", "None", "--destination", "order"}, {"list", "--db", db, "--type", "None", "--destination", "audit"},
			{"list", "-c", "testdata/two.yaml"}, {"list", "--db", db, "--state", "lost"}, {"list", "--db", db, "--limit", "0"},
		},
		"show": {
			{"show", "17", "--db", db}, {"show", "17", "--db", db, "-o", "json"}, {"show", "18", "--db", db}, {"show", "18", "--db", db, "-o", "json"},
			{"show", "19", "--db", db}, {"show", "9007199254740993", "--db", db}, {"show", "1", "--db", db}, {"show", "--db", db},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var got strings.Builder
			for _, args := range calls {
				got.WriteString(call(t, &fakeStore{relays: true}, args...))
			}
			golden(t, name, got.String())
		})
	}
}

// What a destination's match passes over is told from what was sent, as far as
// the command knows the match.
// recordingStore has one delivery record for some rows.
type recordingStore struct {
	*fakeStore
	deliveries map[string]store.Delivery
}

func (s recordingStore) DeliveryRecords(_ context.Context, entries []store.Entry) ([][]store.DeliveryRecord, error) {
	records := make([][]store.DeliveryRecord, len(entries))
	for i, e := range entries {
		if d, ok := s.deliveries[e.Row]; ok {
			records[i] = []store.DeliveryRecord{{Delivery: d}}
		}
	}
	return records, nil
}

// The records decide what was filtered out, whatever the file's match is.
func TestNotMatched(t *testing.T) {
	t.Parallel()
	f := &fakeStore{}
	for i, e := range []store.Entry{
		{Destination: "orders", AggregateType: "order"},
		{Destination: "orders", AggregateType: "probe"},
		{Destination: "orders", AggregateType: "probe", State: store.Failed},
		{Destination: "tenants", AggregateType: "probe"}, // that has the header which is wanted
		{Destination: "strangers", AggregateType: "probe"},
		{Destination: "all", AggregateType: "probe"},
		{Destination: "elsewhere", AggregateType: "probe"}, // of another source
		{Destination: "unheard-of", AggregateType: "probe"},
	} {
		e.Row, e.EventID = fmt.Sprint(20+i), fmt.Sprintf("0190a6e2-0000-7000-8000-0000000000%d", 20+i)
		e.Type, e.AggregateID, e.Key, e.CreatedAt = "Happened", "1", "1", at
		if e.State == store.Unchanged {
			e.State = store.Published
		}
		f.entries = append(f.entries, e)
	}
	file := []string{"-c", "testdata/matched.yaml", "--source", "shop"}
	var got strings.Builder
	for _, args := range [][]string{
		append([]string{"list"}, file...), {"list", "--db", db}, append([]string{"show", "21", "-o", "json"}, file...),
		append([]string{"show", "20"}, file...), append([]string{"show", "21"}, file...), {"show", "21", "--db", db},
		append([]string{"show", "23"}, file...), append([]string{"show", "24"}, file...), append([]string{"show", "26"}, file...),
		append([]string{"retry", "21"}, file...), {"retry", "21", "--db", db},
	} {
		got.WriteString(call(t, recordingStore{f, map[string]store.Delivery{
			"20": store.DeliveryConfirmed, "21": store.DeliveryFiltered, "22": store.DeliveryUnknown, "23": store.DeliveryFiltered, "24": store.DeliveryConfirmed,
		}}, args...))
	}
	golden(t, "matched", got.String())
}

func TestOperate(t *testing.T) {
	t.Parallel()
	f := &fakeStore{}
	var got strings.Builder
	for _, args := range [][]string{
		{"retry", "17", "--db", db}, {"retry", "17", "--db", db, "-o", "json", "--destination", "orders"},
		{"skip", "--key", "customer-7", "--db", db}, {"skip", "99", "--db", db}, {"retry", "--key", "nobody", "17", "--db", db},
		{"skip", "--db", db}, {"skip", "broken", "--db", db}, {"skip", "17"}, {"skip", "17", "--db", db, "-c", "x"}, {"skip", "17", "--db", "mysql://x"},
		{"status", "--db", db}, {"retry", "18", "--db", db}, {"skip", "9007199254740993", "--db", db}, {"skip", "--key", "nobody's", "--db", db},
		{"skip", "17", "--destination", "order", "--db", db},
	} {
		got.WriteString(call(t, f, args...))
	}
	golden(t, "operate", got.String())
	want := []store.Target{{ID: "17"}, {ID: "17", Destination: "orders"}, {Key: "customer-7"}, {ID: "99"}, {ID: "broken"}, {ID: "18"}, {ID: "9007199254740993"}, {Key: "nobody's"}, {ID: "17", Destination: "order"}}
	for i := range want {
		want[i].Scheduled = want[i].ID != ""
	}
	if diff := cmp.Diff(want, f.targets); diff != "" {
		t.Errorf("targets (-want +got)\n%s", diff)
	}
}

// What is said about many at once, and what is refused.
func TestOperateOnAll(t *testing.T) {
	t.Parallel()
	several := func() *fakeStore {
		audit := entries[0]
		audit.Destination, audit.Class = "audit", "refused"
		f := &fakeStore{}
		f.page = func(p store.ListParams) store.Page {
			page := store.Page{Entries: []store.Entry{entries[0], audit}}
			page.Entries = slices.DeleteFunc(page.Entries, func(e store.Entry) bool { return p.Destination != "" && p.Destination != e.Destination })
			return page
		}
		return f
	}
	var got strings.Builder
	for _, x := range []struct {
		args    string
		targets int
	}{
		{"retry --all", 0}, {"retry --all --yes", 2}, {"retry --all --yes -o json", 2}, {"retry --all --class refused", 0},
		{"retry --all --class refused --destination audit --yes", 1}, {"retry --all --class timeout --destination audit --yes", 0},
		{"retry --all --destination audti --yes", 0}, {"skip --all --yes", 0}, {"skip --all --destination orders", 0},
		{"skip --all --destination orders --yes -o json", 1}, {"skip --all --class refused -o json", 0},
		{"retry 17 --yes", 0}, {"retry 17 --class refused", 0}, {"retry --all 17", 0}, {"skip --all --key customer-7 --class refused", 0},
	} {
		f := several()
		got.WriteString(call(t, f, append(strings.Fields(x.args), "--db", db)...))
		if len(f.targets) != x.targets {
			t.Errorf("%s: acted on %+v", x.args, f.targets)
		}
		for _, target := range f.targets {
			if target.Destination == "" || !slices.Equal(target.Rows, []string{"17"}) {
				t.Errorf("%s: acted on %+v", x.args, target)
			}
		}
	}
	golden(t, "operateall", got.String())
}

func TestRetire(t *testing.T) {
	t.Parallel()
	var got strings.Builder
	for _, c := range []struct {
		args    string
		retired bool
	}{
		{"retire orders --dry-run", false}, {"retire orders", false}, {"retire orders --yes", true},
		{"retire audit --dry-run", false}, {"retire audit", true}, {"retire audit -o json", true}, {"retire orders --dry-run -o json", false},
		{"retire served", false}, {"retire oders --yes", false}, {"retire", false},
	} {
		f := &fakeStore{}
		got.WriteString(call(t, f, append(strings.Fields(c.args), "--db", db)...))
		if f.retired != c.retired {
			t.Errorf("%s: retired is %v", c.args, f.retired)
		}
	}
	got.WriteString(call(t, bareStore{}, "retire", "orders", "--db", db))
	golden(t, "retire", got.String())
}

func TestRebase(t *testing.T) {
	t.Parallel()
	var got strings.Builder
	for _, args := range [][]string{
		{"rebase", "--db", db, "--dry-run"}, {"rebase", "--db", db}, {"rebase", "--db", db, "-o", "json"},
	} {
		got.WriteString(call(t, &fakeStore{moved: true}, args...))
	}
	for _, args := range [][]string{{}, {"--dry-run"}, {"--force"}, {"-o", "json"}} {
		got.WriteString(call(t, &fakeStore{}, append([]string{"rebase", "--db", db}, args...)...))
	}
	got.WriteString(call(t, bareStore{}, "rebase", "--db", db))
	golden(t, "rebase", got.String())
}

// Help texts are part of the interface.
func TestHelp(t *testing.T) {
	t.Setenv("COLUMNS", "100")
	var got strings.Builder
	for _, command := range []string{
		"", "demo", "dev", "run", "migrate", "migrate up", "migrate status", "migrate down", "migrate sql", "migrate doorbell", "adopt", "config", "config validate", "route", "route test",
		"status", "list", "show", "retry", "skip", "retire", "rebase", "version",
		"cleanup", "cleanup run", "cleanup history", "cleanup pause", "cleanup resume",
		"archive", "archive list", "archive verify", "archive restore", "archive upgrade",
	} {
		text := call(t, nil, append(strings.Fields(command), "--help")...)
		got.WriteString(text)
		_, text, _ = strings.Cut(text, "\n") // without the command line
		if _, other, _ := strings.Cut(call(t, nil, append([]string{"help"}, strings.Fields(command)...)...), "\n"); other != text {
			t.Errorf("outrider help %s says something else than --help:\n%s", command, other)
		}
	}
	golden(t, "help", got.String())
}

func TestUsage(t *testing.T) {
	t.Parallel()
	var got strings.Builder
	for _, args := range [][]string{
		{"lst"}, {"list", "--kee", "x"}, {"run"}, {"migrate"}, {"migrate", "sql"}, {"dev", "--db", "sqlite:x"},
		{"dev", "--db", "sqlite:x", "--to", "kafka://h"}, {"dev", "--db", "sqlite:x", "--to", "redis://h/x"},
		{"dev", "--db", "sqlite:x", "--to", "nats://h:4222/a.{tipe}"}, {"run", "-c", "testdata/absent.yaml"},
		{"migrate", "sql", "--dialect", "sqlite", "--payload", "json"},
		{"migrate", "sql", "--dialect", "auto"}, {"migrate", "sql", "--dialect", "oracle"}, {"migrate", "sql", "--dialect", "mysql", "--payload", "json"}, {"dev", "--db", "sqlite:x", "--to", "ftp://x"}, {"status", "--db", "sqlite:"}, {"demo", "--script", "2s dance"}, {"demo", "--for", "2s", "--script", "9s kill"}, {"demo", "--rate", "0"},
		{"show", "-5", "--db", db}, {"show", "--db", db, "--", "-5"}, {"skip", "3", "--key"}, {"skip", "--key", "-x", "--db", db},
		{"skip", "--key=-x", "--db", db}, {"migrate", "doorbell", "maybe", "--db", db}, {"migrate", "up", "--payload", "text", "--db", db},
		{"lst", "-o", "json"}, {"show", "--output=json", "-5"}, {"show", "1", "-o", "json", "--db", db}, {"run", "-c", "testdata/wrong.yaml", "-ojson"},
		{"skip", "broken", "-o", "json", "--db", db}, {"status", "-o", "xml"}, {"status", "--source", "x", "-c", "testdata/two.yaml"}, {"status", "--source", "sho", "-c", "testdata/two.yaml"},
	} {
		got.WriteString(call(t, &fakeStore{}, args...))
	}
	golden(t, "usage", got.String())
}

func TestValidate(t *testing.T) {
	t.Parallel()
	var got strings.Builder
	for _, args := range [][]string{
		{"config", "validate", "-c", "testdata/two.yaml"}, {"config", "validate", "-c", "testdata/two.yaml", "-o", "json"},
		{"config", "validate", "-c", "testdata/wrong.yaml"}, {"config", "validate", "-c", "testdata/wrong.yaml", "-o", "json"},
		{"run", "-c", "testdata/wrong.yaml"},
		{"config", "validate", "-c", "testdata/routes.yaml"}, {"config", "validate", "-c", "testdata/routes.yaml", "-o", "json"},
	} {
		got.WriteString(call(t, nil, args...))
	}
	golden(t, "validate", got.String())
}

// --version is what people try first.
func TestVersion(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"--version"}, {"-o", "json", "--version"}} {
		flag, command := call(t, nil, args...), call(t, nil, append(args[:len(args)-1:len(args)-1], "version")...)
		_, flag, _ = strings.Cut(flag, "\n")
		_, command, _ = strings.Cut(command, "\n")
		if flag != command || !strings.Contains(flag, "go1.") || !strings.Contains(flag, "--- exit 0") {
			t.Errorf("%s\nand by the command\n%s", flag, command)
		}
	}
}

// sparse is a store in which one row of a thousand matches, up to some row.
func sparse(asked *[]store.ListParams, matching func(row int) bool, last int) func(store.ListParams) store.Page {
	return func(p store.ListParams) (page store.Page) {
		*asked = append(*asked, p)
		row, _ := strconv.Atoi(p.AfterRow)
		for range p.Limit {
			if row++; row > last {
				return page
			}
			if matching(row) {
				for _, d := range []string{"audit", "orders"} {
					page.Entries = append(page.Entries, store.Entry{Destination: d, Row: strconv.Itoa(row), Type: "T", Key: "k", State: store.Pending, CreatedAt: at})
				}
			}
		}
		page.Next = strconv.Itoa(row)
		return page
	}
}

// A list goes on behind what does not match, until it has what it was asked for.
func TestListGoesOn(t *testing.T) {
	t.Parallel()
	tenth := func(row int) bool { return row > 3000 && row%10 == 0 }
	for _, test := range []struct {
		args        string
		last, pages int
		want, not   []string
	}{
		{"--limit 3", 5000, 5, []string{"\n3010 ", "\n3030 ", "more: outrider list --state pending --limit 3 --after 3030 --db"}, []string{"\n3040 ", "search limit"}},
		{"--limit 3 --after 3030", 5000, 2, []string{"\n3040 ", "\n3060 ", "--after 3060"}, []string{"\n3030 ", "search limit"}},
		{"--limit 5", 3020, 5, []string{"\n3010 ", "\n3020 "}, []string{"more:", "search limit"}},
		{"--limit 5", 2000, 3, []string{"no matching events\n"}, []string{"more:", "search limit"}},
		{"--limit 5 --type Rare", 1e9, inspect.ListPages, []string{"search limit reached at row 999005; later rows may contain matching events\nnext: outrider list --state pending --type Rare --limit 5 --after 999005 --db"}, []string{"no matching events"}},
	} {
		t.Run(test.args, func(t *testing.T) {
			var asked []store.ListParams
			matching := tenth
			if strings.Contains(test.args, "Rare") {
				matching = func(int) bool { return false }
			}
			f := &fakeStore{page: sparse(&asked, matching, test.last)}
			got := call(t, f, append([]string{"list", "--state", "pending", "--db", db}, strings.Fields(test.args)...)...)
			got = strings.ReplaceAll(got, " --db postgres://app:xxxxx@db/shop", "")
			for _, w := range test.want {
				if !strings.Contains(got, strings.TrimSuffix(w, " --db")) {
					t.Errorf("no %q", w)
				}
			}
			for _, n := range test.not {
				if strings.Contains(got, n) {
					t.Errorf("%q is too much", n)
				}
			}
			if len(asked) != test.pages || t.Failed() {
				t.Errorf("%d pages were read, want %d\n%s", len(asked), test.pages, got)
			}
		})
	}
}

// failedStore has FAILED events of dev.
type failedStore struct{ fakeStore }

func (*failedStore) Status(context.Context) (store.Status, error) {
	return store.Status{Destinations: []store.DestinationStatus{{Name: "dev", Failed: store.Count{N: 3}}, {Name: "orders", Failed: store.Count{N: 9}}}}, nil
}

func TestDevTellsOfEarlierRuns(t *testing.T) {
	t.Parallel()
	const dev = "resuming from the previous run, even if --to has changed; to resend all events, stop this command and run: outrider retire dev --db sqlite:x\n"
	for _, test := range []struct {
		st   store.SQLStore
		want string
	}{
		{&failedStore{}, dev + "FAILED events from previous runs: 3. They block their keys until you retry or skip them, even if --to has changed; see: outrider list --state failed --db sqlite:x\n"},
		{&fakeStore{}, ""},
		{&countStore{destinations: []store.DestinationStatus{{Name: "dev"}}}, dev},
	} {
		var errs strings.Builder
		a := &command.Invocation{Ctx: t.Context(), Printer: output.Printer{Err: &errs, Redact: func(s string) string { return s }},
			Open: func(context.Context, config.Source, *slog.Logger) (store.SQLStore, error) { return test.st, nil }}
		cfg, err := config.Adhoc("sqlite:x", "log:")
		if err != nil {
			t.Fatal(err)
		}
		if err := (&serve.Dev{DB: "sqlite:x"}).TellBefore(&selection.Table{Invocation: a, Flags: selection.Flags{DB: "sqlite:x"}}, cfg); err != nil || errs.String() != test.want {
			t.Errorf("%v, said %q", err, errs.String())
		}
	}
}

// What the statements are is the migrations' affair; here it counts that they
// can be piped into a client as they are, and show how to enqueue, but for a table
// that the application has already.
func TestMigrateSQL(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{
		{"outbox_events", "--dialect", "postgres"}, {"outbox_events", "--dialect", "sqlite"}, {"outbox_events", "--dialect", "postgres", "--payload", "json"},
		{"outbox_events", "--dialect", "mysql"},
		{"outbox_row_sources", "--dialect", "sqlite", "--set", "rows"}, {"outbox_row_sources", "--dialect", "postgres", "--set", "rows"},
		{"outbox_row_sources", "--dialect", "mysql", "--set", "rows"},
		{"inbox_events", "--dialect", "sqlite", "--set", "inbox"}, {"inbox_events", "--dialect", "postgres", "--set", "inbox"},
		{"inbox_events", "--dialect", "mysql", "--set", "inbox"},
	} {
		table, args := args[0], args[1:]
		got := call(t, nil, append([]string{"migrate", "sql"}, args...)...)
		text := strings.Contains(got, "convert_to($4, 'UTF8')")
		if want := len(args) == 2 && args[1] == "postgres"; text != want {
			t.Errorf("%v: how a text is given stands there: %v, want %v", args, text, want)
		}
		next, own := "-- next: outrider migrate status --db DSN\n", table != "outbox_row_sources"
		if set := args[len(args)-1]; args[len(args)-2] == "--set" {
			next = "-- next: outrider migrate status --db DSN --set " + set + "\n"
		}
		insert := regexp.MustCompile(`(?i)insert into ` + table + `\s+(--\s+)?\((aggregate_type, aggregate_id, event_type, payload, event_key|consumer, event_id)\)`).MatchString(got)
		if !strings.Contains(strings.ReplaceAll(got, "if not exists ", ""), "create table "+table+" ") || insert != own ||
			!strings.Contains(got, next) || !strings.Contains(got, "--- exit 0") {
			t.Errorf("%v:\n%s", args, got)
		}
	}
}

func TestMigrate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	chdir(t, dir)
	if err := os.WriteFile(filepath.Join(dir, "notes.txt"), []byte(strings.Repeat("not a database\n", 100)), 0o600); err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for _, args := range [][]string{
		{"migrate", "status", "--db", "sqlite:shop.db"}, {"migrate", "up", "--db", "sqlite:shop.db"},
		{"migrate", "status", "--db", "sqlite:shop.db"}, {"migrate", "up", "--db", "sqlite:shop.db", "-o", "json"},
		{"migrate", "status", "--db", "sqlite:shop.db"}, {"migrate", "status", "--db", "sqlite:shop.db", "-o", "json"},
		{"migrate", "up", "--db", "sqlite:shop.db", "--dialect", "postgres"}, {"migrate", "doorbell", "on", "--db", "sqlite:shop.db"}, {"migrate", "down", "--db", "sqlite:shop.db"},
		{"migrate", "up", "--db", "sqlite:rows.db", "--set", "rows"}, {"migrate", "status", "--db", "sqlite:rows.db", "--set", "rows"},
		{"migrate", "status", "--db", "sqlite:rows.db"}, {"migrate", "down", "--db", "sqlite:rows.db", "--set", "rows"},
		{"migrate", "up", "--db", "sqlite:inbox.db", "--set", "inbox"}, {"migrate", "status", "--db", "sqlite:inbox.db", "--set", "inbox"},
		{"migrate", "status", "--db", "sqlite:absent.db", "--set", "rows"},
		{"status", "--db", "sqlite:other.db"}, {"migrate", "up", "--db", "sqlite:nowhere/shop.db"},
		{"migrate", "up", "--db", "sqlite:notes.txt"}, {"migrate", "status", "--db", "sqlite:notes.txt"}, {"status", "--db", "sqlite:notes.txt"},
	} {
		got.WriteString(call(t, nil, args...))
	}
	text := regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z|just now|\w+ ago`).ReplaceAllString(got.String(), "TIME")
	golden(t, "migrate", strings.ReplaceAll(text, dir, "DIR"))
}
