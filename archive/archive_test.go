package archive

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive/parquetfile"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/store"
)

// withDeliveries adds the field that the archives in testdata/v1 do not have.
func withDeliveries(events []store.Retained) []store.Retained {
	events[0].Deliveries = map[string]store.Delivery{"kafka": store.DeliveryConfirmed, "audit": store.DeliveryUnknown, "search": store.DeliveryFiltered}
	events[1].Deliveries = map[string]store.Delivery{"\xff": store.DeliveryNotRecorded}
	return events
}

func TestRoundTrip(t *testing.T) {
	onStorages(t, func(t *testing.T, a *Archive) {
		events := withDeliveries(samples())
		for i := 12; i <= 500; i++ {
			events = append(events, event(i, []byte("{}")))
		}
		m := write(t, a, sequence(events...))
		expectEvents(t, a, events...)
		created := Range{"2026-01-01T00:00:08.123456000Z", "2026-01-01T00:08:20.123456000Z"}
		if m.Events != int64(len(events)) || m.Rows != (Range{"8", "500"}) || m.Created != created {
			t.Errorf("manifest: %+v", m)
		}
		for _, name := range []string{"unknown", "../shop/" + m.Name} {
			if _, err := a.Verify(t.Context(), name); !errors.Is(err, ErrNotFound) {
				t.Errorf("Verify(%q) = %v", name, err)
			}
		}
	})
}

// The data exceeds one row group, upload part and SQL statement.
func TestLargeArchive(t *testing.T) {
	onStorages(t, func(t *testing.T, a *Archive) {
		size := 256 << 10
		if a.format == tableFormat {
			size = 32 << 10
		}
		m := write(t, a, incompressible(72, size))
		if n, err := a.Verify(t.Context(), m.Name); n != 72 || err != nil {
			t.Fatalf("Verify = %d, %v", n, err)
		}
	})
}

func TestMemoryIsBounded(t *testing.T) {
	onFormats(t, func(t *testing.T, f Format) {
		const events = 128 // of 1 MiB each
		measure := func(e store.Retained) error {
			if e.Record.Row != "126" {
				return nil
			}
			var stats runtime.MemStats
			runtime.GC()
			runtime.GC() // also empties sync.Pools
			runtime.ReadMemStats(&stats)
			t.Logf("heap: %d MiB", stats.HeapAlloc>>20)
			if stats.HeapAlloc > 80<<20 {
				return errors.New("the heap exceeds 80 MiB")
			}
			return nil
		}
		a, _ := newDir(t, f)
		m := write(t, a, func(yield func(store.Retained) error) error {
			return incompressible(events, 1<<20)(func(e store.Retained) error { return errors.Join(yield(e), measure(e)) })
		})
		check(t, a.read(t.Context(), m, measure))
	})
}

func TestFilesArePrivate(t *testing.T) {
	a, dir := newDir(t, Parquet)
	m := write(t, a, sequence(samples()...))
	for _, name := range []string{"..", ".", parquetDir, m.file(), m.Name + manifestSuffix} {
		info, err := os.Stat(filepath.Join(dir, name))
		check(t, err)
		if info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has mode %v", name, info.Mode())
		}
	}
}

// Users keep archives for years. Never regenerate these files.
func TestVersion1StaysReadable(t *testing.T) {
	for _, source := range []string{"jsonl", "parquet"} {
		a, err := NewDir("testdata/v1", Config{Source: source, Parquet: parquetfile.Codec{}})
		check(t, err)
		expectEvents(t, a, samples()...)
	}
}

// A new field of an event must be added to the formats, or cleanup would lose it.
func TestSamplesSetEveryField(t *testing.T) {
	e := withDeliveries(samples())[0]
	for _, v := range []reflect.Value{reflect.ValueOf(e), reflect.ValueOf(e.Record), reflect.ValueOf(e.Record.Event)} {
		for field, value := range v.Fields() {
			// Another sample sets Unordered, and a Record has no Delay. Target and ReplayedAt belong to one delivery.
			if value.IsZero() && field.Name != "Unordered" && field.Name != "Delay" && field.Name != "Target" && field.Name != "ReplayedAt" {
				t.Errorf("%s is not archived", field.Name)
			}
		}
	}
}

func TestRestoreSkipsOlderCopies(t *testing.T) {
	a, _ := newDir(t, JSONL)
	older := event(10, nil)
	older.States["kafka"] = store.Discarded
	write(t, a, sequence(event(9, nil), older, event(11, []byte("first"))))
	a.format = Parquet
	newer := []store.Retained{event(10, nil), event(11, []byte("another event with the same IDs"))}
	write(t, a, sequence(newer...))
	got := expectEvents(t, a, append(newer, event(9, nil), event(11, []byte("first")))...)
	if got != (Restored{Archives: 2, Events: 4, Duplicates: 1}) {
		t.Errorf("Restore = %+v", got)
	}
}

func TestRestoreTableIsIdempotent(t *testing.T) {
	onDatabases(t, func(t *testing.T, a *Archive, db database) {
		events := samples()
		first, second := write(t, a, sequence(events[:3]...)).Name, write(t, a, sequence(events[1:]...)).Name
		for _, names := range [][]string{{first}, {second}, {first, second, first}} {
			_, err := a.RestoreTable(t.Context(), names, db.DB, db.dialect, "order") // a reserved word
			check(t, err)
		}
		table := `"order"`
		if db.dialect == outrider.MySQL {
			table = "`order`"
		}
		var n int
		check(t, db.QueryRow("select count(*) from "+table).Scan(&n))
		if n != len(events) {
			t.Errorf("%d rows, want %d", n, len(events))
		}
		for _, e := range events {
			var payload []byte
			var null bool
			check(t, db.QueryRow(db.bind("select payload, payload is null from "+table+" where row_id = ?"), e.Record.Row).Scan(&payload, &null))
			if !bytes.Equal(payload, e.Record.Payload) || null != (e.Record.Payload == nil) {
				t.Errorf("row %s: payload %q, null %v", e.Record.Row, payload, null)
			}
		}
		for _, table := range []string{"outbox_archives", `a"b`, ""} {
			if _, err := a.RestoreTable(t.Context(), []string{first}, db.DB, db.dialect, table); err == nil {
				t.Errorf("restored into %q", table)
			}
		}
	})
}

func FuzzManifest(f *testing.F) {
	paths, err := filepath.Glob("testdata/v1/*/*" + manifestSuffix)
	check(f, err)
	for _, path := range paths {
		data, err := os.ReadFile(path)
		check(f, err)
		f.Add(data)
	}
	f.Add([]byte(`{"version": 3, "events": []}`))
	f.Add([]byte(testkit.Fill(`{"a":`, maxManifestBytes+5)))
	f.Fuzz(func(t *testing.T, data []byte) {
		testkit.LimitCost(t)
		m, err := readManifest(bytes.NewReader(data))
		if errors.Is(err, ErrCorrupt) || errors.Is(err, ErrNewer) {
			return
		}
		check(t, err)
		if !json.Valid(data) || m.Version < version1 || m.Version > version2 || !filepath.IsLocal(m.file()) || m.Bytes < 0 {
			t.Fatalf("accepted %+v", m)
		}
	})
}

func FuzzEvent(f *testing.F) {
	f.Add("%\xff\x00", []byte("\u2028"), int64(-1))
	f.Fuzz(func(t *testing.T, text string, payload []byte, micros int64) {
		testkit.LimitCost(t)
		e := event(1, payload)
		e.Record.Row, e.Record.CreatedAt = text, time.UnixMicro(micros)
		e.Record.Headers, e.Columns = map[string]string{text: string(payload)}, map[string]*string{text: &text}
		for _, format := range []Format{JSONL, Parquet} {
			a, _ := newDir(t, format)
			write(t, a, sequence(e))
			expectEvents(t, a, e)
		}
	})
}

func BenchmarkWriteAndVerify(b *testing.B) {
	events := make([]store.Retained, 50_000)
	for i := range events {
		events[i] = event(i, slices.Repeat(fmt.Appendf(nil, `{"order":%8d,"state":"paid"}`, i), 8))
	}
	for _, f := range []Format{JSONL, Parquet} {
		b.Run(string(f), func(b *testing.B) {
			a, _ := newDir(b, f)
			for b.Loop() {
				_, err := a.Verify(b.Context(), write(b, a, sequence(events...)).Name)
				check(b, err)
			}
			b.ReportMetric(float64(b.N*len(events))/b.Elapsed().Seconds(), "events/s")
		})
	}
}
