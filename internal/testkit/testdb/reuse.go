package testdb

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
)

// Reuse is New followed by prepare, except that it may return the database of an earlier call with the same
// env and key. Such calls must prepare the same contents. TestMain must use Reusing; otherwise every database is new.
//
// When the test ends, its sessions are ended, the tables that it added are dropped, and rows and sequences are
// restored. The database is dropped instead if the test failed, or otherwise changed the catalog or the settings.
// Tests of migrations, privileges, query plans, server statistics and capture need a new database.
func Reuse(t testing.TB, env, key string, prepare func(dsn string)) string {
	t.Helper()
	db := idle.take(lookup(t, env), key)
	if db == nil {
		db = &reusable{database: create(t, env, key), key: key}
	}
	t.Cleanup(func() {
		if db.snapshot != nil && !t.Failed() {
			ctx, cancel := context.WithTimeout(context.Background(), limit)
			defer cancel()
			if err := db.snapshot.restore(ctx); err != nil {
				t.Logf("testdb: %s is not reused: %v", db.name, err)
			} else if idle.put(db) {
				return
			}
		}
		if err := db.drop(); err != nil {
			t.Errorf("testdb: %v", err)
		}
	})
	if db.snapshot == nil {
		prepare(db.dsn)
		if env == EnvPostgres {
			db.snapshot = snapshotPostgres(t, db.database)
		} else {
			db.snapshot = snapshotMySQL(t, db.database)
		}
	}
	return db.dsn
}

// Runner runs the tests of a package, like testing.M.
type Runner interface{ Run() int }

// Reusing enables Reuse while m runs, and then drops the remaining databases:
//
//	func TestMain(m *testing.M) { goleak.VerifyTestMain(testdb.Reusing(m)) }
func Reusing(m Runner) Runner { return reusing{m} }

type reusing struct{ tests Runner }

func (r reusing) Run() int {
	idle.enabled = true
	code := r.tests.Run()
	for _, db := range idle.databases {
		if err := db.drop(); err != nil {
			fmt.Fprintln(os.Stderr, "testdb:", err)
			code = 1
		}
	}
	idle.enabled, idle.databases = false, nil
	return code
}

var errCatalogChanged = errors.New("the test changed the catalog or the settings")

type reusable struct {
	database
	key      string
	snapshot interface{ restore(context.Context) error }
}

// idle holds the restored databases that no test is using.
var idle pool

type pool struct {
	enabled   bool
	mu        sync.Mutex
	databases []*reusable
}

func (p *pool) take(server, key string) *reusable {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, db := range slices.Backward(p.databases) {
		if db.server == server && db.key == key {
			p.databases = slices.Delete(p.databases, i, i+1)
			return db
		}
	}
	return nil
}

func (p *pool) put(db *reusable) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.enabled {
		p.databases = append(p.databases, db)
	}
	return p.enabled
}
