package archive

import (
	"errors"
	"io/fs"
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/store"
)

func TestRemove(t *testing.T) {
	onStorages(t, func(t *testing.T, a *Archive) {
		ctx, kept := t.Context(), event(1, []byte("kept"))
		write(t, a, sequence(kept))
		whole, interrupted := write(t, a, incompressible(store.MaxRows+1, 1)), write(t, a, incompressible(1, 1))
		removed := []Manifest{whole, interrupted}
		switch s := a.storage.(type) {
		case fileStorage:
			check(t, s.removeFile(ctx, interrupted.Name+manifestSuffix))
			original, err := a.writeData(ctx, Manifest{Version: version1, Name: whole.Name, Format: Parquet}, incompressible(1, 1))
			check(t, err)
			removed = append(removed, original)
		case tableStorage:
			_, err := s.db.Exec(s.db.bind("delete from outbox_archives where name = ?"), interrupted.Name)
			check(t, err)
		}
		for _, m := range slices.Concat(removed, removed) {
			check(t, a.Remove(ctx, m.Name))
		}
		expectEvents(t, a, kept)
		if s, ok := a.storage.(tableStorage); ok {
			var rows int
			check(t, s.db.QueryRow("select count(*) from outbox_archive_events").Scan(&rows))
			if rows != 1 {
				t.Errorf("%d rows remain, want 1", rows)
			}
			return
		}
		for _, m := range removed {
			if _, err := a.storage.openData(ctx, m); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s remains: %v", m.file(), err)
			}
		}
	})
}

func TestRemoveRefusesAPathAndAnAbsentDirectory(t *testing.T) {
	a, _ := newDir(t, JSONL)
	for name, want := range map[string]error{"../other/x": ErrConfig, "": ErrConfig, "x": fs.ErrNotExist} {
		if err := a.Remove(t.Context(), name); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", name, err, want)
		}
	}
}
