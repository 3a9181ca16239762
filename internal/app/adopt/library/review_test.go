package library_test

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/rowstore"
)

func openModulith(t *testing.T) server {
	t.Helper()
	s := openServer(t, "sqlite")
	s.exec(t, `create table event_publication (`+modulithColumns+`, tenant text);
		insert into event_publication values ('a', `+externalizer+`, 'E', '{}', `+past+`, null, 't'), ('b', 'Mails.on', 'E', '{}', `+past+`, null, 't')`)
	return s
}

func TestConfiguredMappingOfSharedTable(t *testing.T) {
	t.Parallel()
	s := openModulith(t)
	judge := func(extra string) *adopt.Finding {
		source := s.source(t, "    table:\n      name: event_publication\n      payload: serialized_event\n      published_at: completion_date\n      "+extra+"\n")
		report, err := adopt.Judge(t.Context(), s.db, s.dialect, *source.Table)
		if err != nil {
			t.Fatal(err)
		}
		return finding(report, "library-rows")
	}
	f := judge("")
	if f == nil || !strings.HasPrefix(f.Evidence, "1 row;") {
		t.Fatalf("the other listener's row is reported as %+v", f)
	}
	if again := judge(strings.TrimPrefix(f.Fix, "add to the mapping: ")); again != nil {
		t.Errorf("after the fix: %+v", again)
	}
}

func TestFactsOverrideTheLibrary(t *testing.T) {
	t.Parallel()
	s := openModulith(t)
	report, err := adopt.Infer(t.Context(), s.db, s.dialect, "event_publication", adopt.Facts{Table: rowstore.Table{Where: "tenant = 't'", Key: "tenant"}})
	if err != nil {
		t.Fatal(err)
	}
	if got := report.Table; got.Where != "tenant = 't'" || got.Key != "tenant" || got.Payload != "serialized_event" {
		t.Errorf("the mapping is %+v", got)
	}
	if questions := report.Questions(); len(questions) != 1 || questions[0].Key != "topic" {
		t.Errorf("the questions are %+v", questions)
	}
}

func TestAddedColumns(t *testing.T) {
	t.Parallel()
	s := openModulith(t)
	s.exec(t, `create table outbox (id text primary key, aggregatetype text, aggregateid text, type text, payload text, published_at text)`)

	report, err := adopt.Look(t.Context(), s.db, s.dialect, "event_publication")
	if err != nil {
		t.Fatal(err)
	}
	if f := finding(report, "added-columns"); f == nil || f.Evidence != "columns: tenant" {
		t.Errorf("the added column is reported as %+v", f)
	}

	// With a column that records delivery, the table has another publisher than Debezium.
	if report, err = adopt.Look(t.Context(), s.db, s.dialect, "outbox"); err != nil {
		t.Fatal(err)
	}
	if report.Preset != "" || report.Table.PublishedAt != "published_at" {
		t.Errorf("the library is %q, and the mapping %+v", report.Preset, report.Table)
	}
}
