package archive

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/outrider-dev/outrider/archive/parquetfile"
	"github.com/outrider-dev/outrider/store"
)

// valuesOutsideBounds counts the values that a reader could skip by mistake, because the
// statistics of their row group or the column index exclude them.
func valuesOutsideBounds(t *testing.T, data []byte) (outside int) {
	t.Helper()
	file, err := parquet.OpenFile(bytes.NewReader(data), int64(len(data)))
	check(t, err)
	for _, group := range file.RowGroups() {
		for _, chunk := range group.ColumnChunks() {
			outside += chunkValuesOutsideBounds(t, chunk.(*parquet.FileColumnChunk))
		}
	}
	return outside
}

func chunkValuesOutsideBounds(t *testing.T, chunk *parquet.FileColumnChunk) (outside int) {
	t.Helper()
	index, err := chunk.ColumnIndex()
	indexed := !errors.Is(err, parquet.ErrMissingColumnIndex)
	if indexed {
		check(t, err)
	}
	least, greatest, bounded := chunk.Bounds()
	excludes := func(low, high, v parquet.Value) bool {
		return chunk.Type().Compare(v, low) < 0 || chunk.Type().Compare(v, high) > 0
	}
	pages := chunk.Pages()
	defer pages.Close()
	for i := 0; ; i++ {
		page, err := pages.ReadPage()
		if errors.Is(err, io.EOF) {
			return outside
		}
		check(t, err)
		values := make([]parquet.Value, page.NumValues())
		if n, err := page.Values().ReadValues(values); n != len(values) {
			t.Fatalf("read %d of %d values: %v", n, len(values), err)
		}
		for _, v := range values {
			if !v.IsNull() && (bounded && excludes(least, greatest, v) || indexed && excludes(index.MinValue(i), index.MaxValue(i), v)) {
				outside++
			}
		}
		parquet.Release(page)
	}
}

func TestParquetBoundsContainEveryValue(t *testing.T) {
	t.Parallel()
	var file bytes.Buffer
	check(t, parquetfile.Codec{}.Write(&file, func(yield func(store.Retained) error) error {
		// The samples are in both row groups, because a group has 16 MiB.
		return errors.Join(sequence(samples()...)(yield), incompressible(17, 1<<20)(yield),
			sequence(withDeliveries(samples())...)(yield), yield(event(99, bytes.Repeat([]byte{0xff}, 99))))
	}))
	if n := valuesOutsideBounds(t, file.Bytes()); n > 0 {
		t.Errorf("%d values are outside their bounds", n)
	}
	released, err := os.ReadFile(filepath.Join("testdata/v1/parquet", releasedName+".parquet"))
	check(t, err)
	if valuesOutsideBounds(t, released) == 0 {
		t.Error("the check misses the invalid column index of version 1")
	}
}

func TestParquetWithoutEvents(t *testing.T) {
	t.Parallel()
	a, _ := newDir(t, Parquet)
	write(t, a, sequence())
	expectEvents(t, a)
}

// Concurrent upgrades of an archive rely on this.
func TestParquetEncodingIsDeterministic(t *testing.T) {
	t.Parallel()
	files := map[string]bool{}
	for range 20 {
		var file bytes.Buffer
		check(t, parquetfile.Codec{}.Write(&file, sequence(withDeliveries(samples())...)))
		files[file.String()] = true
	}
	if len(files) != 1 {
		t.Errorf("the same events gave %d different files", len(files))
	}
}

// A program without the codec can meet Parquet archives that an earlier configuration wrote. It must not skip them.
func TestParquetArchiveIsAnErrorWithoutTheCodec(t *testing.T) {
	t.Parallel()
	writer, dir := newDir(t, Parquet)
	old := write(t, writer, sequence(event(1, nil))).Name
	if _, err := NewDir(dir, Config{Source: "shop", Format: Parquet}); !errors.Is(err, ErrNoParquet) {
		t.Errorf("NewDir for Parquet = %v", err)
	}
	a, err := NewDir(filepath.Dir(dir), Config{Source: "shop"})
	check(t, err)
	names := []string{old, write(t, a, sequence(event(2, nil))).Name}
	yield := func(e store.Retained) error {
		t.Errorf("row %s was yielded as part of an incomplete result", e.Record.Row)
		return nil
	}
	_, verifyErr := a.Verify(t.Context(), old)
	_, _, searchErr := a.Search(t.Context(), names, func(Bounds) bool { return true }, func(store.Retained) bool { return true }, func(int) {})
	for _, err := range []error{verifyErr, searchErr, a.ReadEvents(t.Context(), nil, time.Time{}, time.Time{}, yield)} {
		if !errors.Is(err, ErrNoParquet) || errors.Is(err, ErrCorrupt) {
			t.Errorf("got %v, want only ErrNoParquet", err)
		}
	}
}
