package archive

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/store"
)

func anyBounds(Bounds) bool { return true }

func TestSearchChoosesTheNewestCopy(t *testing.T) {
	t.Parallel()
	onStorages(t, func(t *testing.T, a *Archive) {
		discarded := event(1, nil)
		discarded.States["kafka"] = store.Discarded
		names := []string{
			write(t, a, sequence(event(1, nil), event(2, nil))).Name, write(t, a, sequence(discarded)).Name,
			write(t, a, sequence(event(2, nil))).Name, write(t, a, sequence()).Name,
		}
		var done int
		published := func(e store.Retained) bool { return e.States["kafka"] == store.Published }
		matched, events, err := a.Search(t.Context(), names, anyBounds, published, func(n int) { done = n })
		check(t, err)
		var rows []string
		check(t, events(func(e store.Retained) error {
			rows = append(rows, e.Record.Row)
			return nil
		}))
		if !slices.Equal(rows, []string{"2"}) || !slices.Equal(matched, []string{names[0], names[2]}) || done != len(names) {
			t.Errorf("found rows %v in %v after %d archives", rows, matched, done)
		}
	})
}

func TestSearchDecodesNoDamagedData(t *testing.T) {
	t.Parallel()
	for _, size := range []int{10, downloadBytes/32 + 1<<10} {
		a, dir := newDir(t, Parquet)
		m, decoded := write(t, a, incompressible(32, size)), 0
		search := func() error {
			_, _, err := a.Search(t.Context(), []string{m.Name}, anyBounds, func(store.Retained) bool { decoded++; return false }, func(int) {})
			return err
		}
		check(t, search())
		for _, length := range []int64{m.Bytes + 1, m.Bytes - 1, m.Bytes} {
			check(t, os.Truncate(filepath.Join(dir, m.file()), length))
			if err := search(); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), m.Name) || decoded != 32 {
				t.Errorf("%d of %d bytes: %v after %d events", length, m.Bytes, err, decoded)
			}
		}
	}
}

func TestDownloadsAreLimitedInBytes(t *testing.T) {
	t.Parallel()
	for size, want := range map[int64]int{1: 16, downloadBytes / 3: 3, downloadBytes + 1: 1} {
		if got := len(new(Archive).nextBatch(slices.Repeat([]Manifest{{Bytes: size}}, 20))); got != want {
			t.Errorf("%d files of %d bytes at a time, want %d", got, size, want)
		}
	}
}
