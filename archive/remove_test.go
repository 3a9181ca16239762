package archive

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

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

func TestRemovalNoticesVersioning(t *testing.T) {
	t.Parallel()
	for _, versioned := range []bool{false, true} {
		c := newBucket(t)
		a := newS3(t, c, JSONL)
		if versioned {
			check(t, bucketClient(t, c).EnableVersioning(t.Context(), c.Bucket))
		}
		check(t, a.Remove(t.Context(), write(t, a, incompressible(1, 1)).Name))
		if a.KeepsVersions() != versioned {
			t.Errorf("with versioning %t, KeepsVersions is %t", versioned, !versioned)
		}
	}
}

func TestLeftovers(t *testing.T) {
	onStorages(t, func(t *testing.T, a *Archive) {
		ctx := t.Context()
		complete := write(t, a, incompressible(1, 1))
		interrupted := complete
		interrupted.Name = "20200102T000000.000000Z-ABCDEFGHIJ"
		_, err := a.writeData(ctx, interrupted, incompressible(1, 1))
		check(t, err)
		if err := a.WriteNote(ctx, "note", []byte("{}")); !errors.Is(err, errors.ErrUnsupported) {
			check(t, err)
		}
		begun := time.Date(2020, 1, 2, 0, 0, 0, 0, time.UTC)
		for before, want := range map[time.Time]int{{}: 1, begun: 0, begun.Add(time.Second): 1} {
			paths, err := a.ListLeftovers(ctx, before)
			check(t, err)
			if len(paths) != want || want > 0 && !strings.Contains(paths[0], interrupted.Name) {
				t.Errorf("before %v: got %q, want %d", before, paths, want)
			}
		}
	})
}
