package clients

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/archive/parquetfile"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/store"
)

const queryGuide = "docs/reference/archive-format.md"

func TestDuckDBReadsArchives(t *testing.T) {
	clients := os.Getenv("OUTRIDER_TEST_CLIENTS")
	if clients == "" {
		t.Skip("make test-plain-sql installs DuckDB and runs this test")
	}
	text := store.Retained{
		Record: outrider.Record{Row: "1", CreatedAt: time.UnixMicro(1767225600123456), Event: outrider.Event{
			ID: "a", AggregateID: "42", Type: "OrderPlaced", Payload: []byte("é"), Headers: map[string]string{"tenant": "acme"},
		}},
		States:  map[string]store.State{"kafka": store.Published},
		Columns: map[string]*string{"null": nil, "empty": new("")},
	}
	binary := store.Retained{Record: outrider.Record{Row: "2", Event: outrider.Event{ID: "\xff", Payload: []byte{0, 0xff}}}}
	dir := t.TempDir()
	for _, format := range []archive.Format{archive.JSONL, archive.Parquet} {
		a, err := archive.NewDir(dir, archive.Config{Source: "shop", Format: format, Parquet: parquetfile.Codec{}})
		if err != nil {
			t.Fatal(err)
		}
		_, err = a.Write(t.Context(), func(yield func(store.Retained) error) error { return errors.Join(yield(text), yield(binary)) })
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ query, want string }{
		{doctest.SQL(t, queryGuide, "query-duckdb"), `[["a", "OrderPlaced", "acme", "é"]]`},
		{
			`select id, hex(payload), epoch_us(created_at), states, "columns" from 'shop/parquet/*.parquet' order by row_id`,
			`[["a", "C3A9", 1767225600123456, {"kafka": "PUBLISHED"}, {"null": null, "empty": ""}], ["%FF", "00FF", null, {}, {}]]`,
		},
		{
			`select id, payload, payload_base64 from read_json('shop/*.jsonl.zst') order by row_id`,
			`[["a", "é", null], ["%FF", null, "AP8="]]`,
		},
	} {
		run(t, c.query, filepath.Join(clients, "venv/bin/python"), "query.py", dir, c.want)
	}
}
