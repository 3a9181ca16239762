package sqlitestore_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// A relay whose file was replaced, deleted or moved away notices by itself: it
// is not ready, says once why and what to do, and sends nothing more. It goes on
// with a file that comes back.
func TestFileReplacedUnderARelay(t *testing.T) {
	testFileReplaced(t, func(t *testing.T, db *testDB) (store.Store, func()) {
		t.Helper()
		return open(t, sqlitestore.Config{Path: db.path}), func() {
			x := db.begin(t)
			x.Add(t, outrider.Event{AggregateType: "t", AggregateID: "a", Type: "T"})
			x.Commit(t)
		}
	})
}

// The same with a table that somebody else has made.
func TestFileOfATableReplacedUnderARelay(t *testing.T) {
	testFileReplaced(t, func(t *testing.T, db *testDB) (store.Store, func()) {
		t.Helper()
		if _, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: outrider.SQLite, Set: migrate.Rows}); err != nil {
			t.Fatal(err)
		}
		db.exec(t, `create table mine (id integer primary key autoincrement, of text, status text not null default 'PENDING')`)
		s, err := sqlitestore.OpenTable(t.Context(), sqlitestore.Config{Path: db.path}, rowstore.Table{Name: "mine", AggregateID: "of", Status: &rowstore.Status{}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close() })
		return s, func() { db.exec(t, `insert into mine (of) values ('a')`) }
	})
}

func testFileReplaced(t *testing.T, opened func(*testing.T, *testDB) (_ store.Store, add func())) {
	t.Helper()
	other := func(t *testing.T, db *testDB, path string) {
		t.Helper()
		if err := os.Rename(db.path, path); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]struct {
		do         func(t *testing.T, db *testDB, path string)
		text, hint string
		back       bool
	}{
		"replaced": {text: "was replaced by another file", hint: "restart the relay", do: func(t *testing.T, db *testDB, path string) {
			t.Helper()
			db.exec(t, "vacuum into ?", path)
			if err := os.Rename(path, db.path); err != nil {
				t.Fatal(err)
			}
		}},
		"deleted": {text: "was deleted or moved", hint: "restore a backup", do: func(t *testing.T, db *testDB, _ string) {
			t.Helper()
			if err := os.Remove(db.path); err != nil {
				t.Fatal(err)
			}
		}},
		"moved": {text: "was deleted or moved", hint: "move the file back", do: other, back: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := makeDB(t)
			s, add := opened(t, db)
			add()
			sk := memsink.New(memsink.Config{})
			r := relaying(t, s, sk, relay.Config{LeaseTTL: 10 * time.Minute, Grace: 3 * time.Second})
			wait, cancel := context.WithTimeout(context.Background(), testkit.Patience)
			defer cancel()
			if err := sk.Wait(wait, 1); err != nil {
				t.Fatal(err)
			}
			testkit.Until(t, "it is at work", func() bool { return r.Health().Ready() })
			path := filepath.Join(filepath.Dir(db.path), "other")
			c.do(t, db, path)
			testkit.Until(t, "it is not ready", func() bool { h := r.Health(); return !h.Ready() && h.Stuck })
			if h := r.Health(); !h.Starved || !strings.Contains(h.StoreError, c.text) || !strings.Contains(h.StoreHint, c.hint) {
				t.Errorf("health: %+v", h)
			}
			add() // to the file that the application has open, too
			tries := r.tries.Load()
			testkit.Until(t, "it has asked again", func() bool { return r.tries.Load() > tries+1 })
			if n := sk.Len(); n != 1 {
				t.Errorf("%d messages were sent", n)
			}
			if c.back {
				if err := os.Rename(path, db.path); err != nil {
					t.Fatal(err)
				}
				testkit.Until(t, "it is ready", func() bool { return r.Health().Ready() })
				if err := sk.Wait(wait, 2); err != nil {
					t.Fatal(err)
				}
			}
			if off, on := r.log.count(c.text), r.log.count("store recovered"); off != 1 || c.back && on == 0 {
				t.Errorf("said %d times what is wrong and %d times that it is over:\n%s", off, on, r.log.text())
			}
		})
	}
}
