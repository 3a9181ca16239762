package archive

import (
	"context"
	"crypto/rand"
	"database/sql"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	_ "modernc.org/sqlite"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive/parquetfile"
	"github.com/outrider-dev/outrider/archive/s3bucket"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/store"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func event(row int, payload []byte) store.Retained {
	id := strconv.Itoa(row)
	return store.Retained{States: map[string]store.State{"kafka": store.Published}, Record: outrider.Record{
		Event: outrider.Event{ID: "event-" + id, AggregateType: "order", AggregateID: id, Type: "OrderPlaced", Payload: payload},
		Row:   id, CreatedAt: time.Date(2026, 1, 1, 0, 0, row, 123456000, time.UTC),
	}}
}

// samples are the events in testdata/v1. Do not change them.
func samples() []store.Retained {
	full := event(8, []byte(`{"note": "100% <café> 🎉",  "n": 1.0}`+"\n"))
	r := &full.Record
	r.Key, r.ContentType, r.Traceparent = "k", "application/json", "00-1-2-01"
	r.Headers = map[string]string{"tenant": "a%20b", "": ""}
	r.AvailableAt = time.Unix(0, 0)
	r.Lane, r.Sequence, r.Attempts, r.Starts, r.Waited = 1, outrider.Sequence{Page: 2, Pos: 3}, 4, 5, 6
	full.States["audit"], full.States["search"] = store.Discarded, store.Excluded
	full.Columns = map[string]*string{"null": nil, "empty": new(""), "text": new(`'\x00`)}

	binary := event(9, []byte{0, 0xff, '\n'})
	binary.Record.ID, binary.Record.Unordered = "\"\xff\x00%41\ufffd", true
	binary.Record.Headers = map[string]string{"\xfe": "\xc3", "\xfd": "+"}
	binary.Columns = map[string]*string{"\x00": new("\x80"), "null": nil}

	erased, empty := event(10, nil), event(11, []byte{})
	erased.Record.AvailableAt = time.Date(294276, 2, 29, 0, 0, 0, 0, time.UTC)
	empty.Record.CreatedAt, empty.Record.AvailableAt = time.Time{}, time.Date(-44, 3, 15, 0, 0, 0, 1, time.FixedZone("", 3600))
	return []store.Retained{full, binary, erased, empty}
}

func sequence(events ...store.Retained) Events {
	return func(yield func(store.Retained) error) error {
		for _, e := range events {
			if err := yield(e); err != nil {
				return err
			}
		}
		return nil
	}
}

// incompressible yields n events, reusing the payload's buffer.
func incompressible(n, size int) Events {
	return func(yield func(store.Retained) error) error {
		payload := make([]byte, size)
		for i := range n {
			rand.Read(payload)
			if err := yield(event(i, payload)); err != nil {
				return err
			}
		}
		return nil
	}
}

func write(t testing.TB, a *Archive, events Events) Manifest {
	t.Helper()
	name, err := a.Write(t.Context(), events)
	check(t, err)
	m, err := a.Manifest(t.Context(), name)
	check(t, err)
	return m
}

// expectEvents restores all archives and compares their events with want.
func expectEvents(t *testing.T, a *Archive, want ...store.Retained) Restored {
	t.Helper()
	names, err := a.List(t.Context())
	check(t, err)
	var got []store.Retained
	result, err := a.Restore(t.Context(), names, func(e store.Retained) error {
		got = append(got, e)
		return nil
	})
	check(t, err)
	exceptPayload := func(p cmp.Path) bool { return p.Last().String() != ".Payload" }
	if diff := cmp.Diff(want, got, cmp.FilterPath(exceptPayload, cmpopts.EquateEmpty())); diff != "" {
		t.Fatal(diff)
	}
	return result
}

func newDir(t testing.TB, f Format) (a *Archive, dir string) {
	t.Helper()
	root := filepath.Join(t.TempDir(), "new")
	a, err := NewDir(root, Config{Source: "shop", Format: f, Parquet: parquetfile.Codec{}})
	check(t, err)
	return a, filepath.Join(root, "shop")
}

func newS3(t *testing.T, c s3bucket.Config, f Format) *Archive {
	t.Helper()
	bucket, err := s3bucket.New(c)
	check(t, err)
	a, err := NewBucket(bucket, Config{Source: "shop", Format: f, Parquet: parquetfile.Codec{}})
	check(t, err)
	return a
}

// bucketClient is for the requests that an archive does not make.
func bucketClient(t *testing.T, c s3bucket.Config) *minio.Client {
	t.Helper()
	client, err := minio.New(strings.TrimPrefix(c.Endpoint, "http://"), &minio.Options{Region: c.Region, Creds: credentials.NewStaticV4(c.AccessKeyID, c.SecretAccessKey, "")})
	check(t, err)
	return client
}

func newBucket(t *testing.T) s3bucket.Config {
	t.Helper()
	c := s3bucket.Config{Region: "us-east-1", Bucket: "test-" + strings.ToLower(rand.Text()), Prefix: "/a b/"}
	c.Endpoint, c.AccessKeyID, c.SecretAccessKey = testdb.S3(t)
	client, ctx := bucketClient(t, c), context.WithoutCancel(t.Context())
	check(t, client.MakeBucket(ctx, c.Bucket, minio.MakeBucketOptions{}))
	t.Cleanup(func() { check(t, client.RemoveBucket(ctx, c.Bucket)) }) // SeaweedFS also removes the objects
	return c
}

func onFormats(t *testing.T, test func(*testing.T, Format)) {
	t.Helper()
	for _, f := range []Format{JSONL, Parquet} {
		t.Run(string(f), func(t *testing.T) { test(t, f) })
	}
}

func onDatabases(t *testing.T, test func(*testing.T, *Archive, database)) {
	t.Helper()
	run := func(t *testing.T, dialect outrider.Dialect, driver, dsn string) {
		db, err := sql.Open(driver, dsn)
		check(t, err)
		defer db.Close()
		_, err = migrate.Up(t.Context(), db, migrate.Options{Dialect: dialect, Set: migrate.Ops})
		check(t, err)
		db.SetMaxOpenConns(1) // reading must not block writing
		a, err := NewTable(db, dialect, "shop")
		check(t, err)
		test(t, a, database{db, dialect})
	}
	t.Run("PostgreSQL", func(t *testing.T) { run(t, outrider.Postgres, "pgx", testdb.Postgres(t)) })
	t.Run("MySQL", func(t *testing.T) { run(t, outrider.MySQL, "mysql", testdb.MySQLDriverDSN(t, testdb.MySQL(t))) })
	t.Run("MariaDB", func(t *testing.T) { run(t, outrider.MySQL, "mysql", testdb.MySQLDriverDSN(t, testdb.MariaDB(t))) })
	t.Run("SQLite", func(t *testing.T) { run(t, outrider.SQLite, "sqlite", filepath.Join(t.TempDir(), "shop.db")) })
}

func onStorages(t *testing.T, test func(*testing.T, *Archive)) {
	t.Helper()
	onFormats(t, func(t *testing.T, f Format) {
		t.Run("Dir", func(t *testing.T) {
			a, _ := newDir(t, f)
			test(t, a)
		})
		t.Run("S3", func(t *testing.T) { test(t, newS3(t, newBucket(t), f)) })
	})
	onDatabases(t, func(t *testing.T, a *Archive, _ database) { test(t, a) })
}
