package clients

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/archive/parquetfile"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/store"
)

// The directory has an upgraded archive, JSON lines, several row groups, and two copies of event 42.
func TestAnalystsQueryArchives(t *testing.T) {
	t.Parallel()
	python := os.Getenv("OUTRIDER_TEST_ANALYTICS")
	if python == "" {
		t.Skip("make test-analytics installs Spark, PyArrow and DuckDB, and runs this test")
	}
	dir := t.TempDir()
	for _, source := range []string{"shop", "released"} {
		if err := os.CopyFS(filepath.Join(dir, source), os.DirFS("../../archive/testdata/v1/parquet")); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Remove(filepath.Join(dir, "released/20261225T024324.529251Z-B3X23KAIK5.manifest.json")); err != nil {
		t.Fatal(err)
	}
	archiveOrders(t, dir, archive.JSONL, "Lines", 42, 43)
	archiveOrders(t, dir, archive.Parquet, "Older", 0, 1500)
	a := archiveOrders(t, dir, archive.Parquet, "Newer", 42, 43)
	names, err := a.List(t.Context())
	if err == nil {
		err = a.Upgrade(t.Context(), names, func(string) {})
	}
	if err != nil {
		t.Fatal(err)
	}
	run(t, doctest.SQL(t, queryGuide, "query-duckdb"), python, "query.py", dir, `[["42", "Newer", "acme", "payload 42"]]`)
	run(t, doctest.SQL(t, queryGuide, "query-spark"), python, "analytics.py", dir, strconv.Itoa(4+1500+1))
}

// archiveOrders writes one archive. Rows 100 to 119 have large payloads.
func archiveOrders(t *testing.T, dir string, format archive.Format, eventType string, from, to int) *archive.Archive {
	t.Helper()
	a, err := archive.NewDir(dir, archive.Config{Source: "shop", Format: format, Parquet: parquetfile.Codec{}})
	if err != nil {
		t.Fatal(err)
	}
	_, err = a.Write(t.Context(), func(yield func(store.Retained) error) (err error) {
		for i := from; i < to && err == nil; i++ {
			id, payload := strconv.Itoa(i), fmt.Append(nil, "payload ", i)
			if i >= 100 && i < 120 {
				payload = bytes.Repeat(payload, 100_000)
			}
			err = yield(store.Retained{Record: outrider.Record{Row: id, CreatedAt: time.Unix(1767225600, 0), Event: outrider.Event{
				ID: id, AggregateID: id, Type: eventType, Payload: payload, Headers: map[string]string{"tenant": "acme"},
			}}})
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return a
}
