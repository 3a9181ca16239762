package ops_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/archive/parquetfile"
	"github.com/outrider-dev/outrider/archive/s3bucket"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// searchFixture has five archives in a bucket, without recorded bounds. Each has one event, whose row ID is its day in January.
type searchFixture struct {
	*bulkFixture
	archive  *archive.Archive
	names    []string
	requests atomic.Int64
	policy   atomic.Pointer[func(*http.Request) string]
}

type namesCatalog struct{ *archive.Archive }

func (namesCatalog) Describe(_ context.Context, name string) (ops.ArchiveInfo, error) {
	return ops.ArchiveInfo{Name: name}, nil
}

func newSearchFixture(b *bulkFixture, format archive.Format) *searchFixture {
	s := &searchFixture{bulkFixture: b}
	server := httptest.NewServer(&faults.Bucket{Name: "archive", Policy: func(r *http.Request) string {
		s.requests.Add(1)
		if policy := s.policy.Load(); policy != nil {
			return (*policy)(r)
		}
		return ""
	}})
	b.Cleanup(server.Close)
	storage, err := s3bucket.New(s3bucket.Config{Endpoint: server.URL, Region: "local", Bucket: "archive", AccessKeyID: "id", SecretAccessKey: "secret"})
	b.check(err)
	s.archive, err = archive.NewBucket(storage, archive.Config{Source: "shop", Format: format, Parquet: parquetfile.Codec{}})
	b.check(err)
	for day := 1; day <= 5; day++ {
		name, err := s.archive.Write(b.Context(), func(yield func(store.Retained) error) error {
			return yield(store.Retained{States: map[string]store.State{"main": store.Published}, Record: outrider.Record{
				Event: outrider.Event{ID: outrider.NewID(), Key: fmt.Sprint("k", day), Payload: []byte("1")},
				Row:   fmt.Sprint(day), CreatedAt: time.Date(2025, 1, day, 0, 0, 0, 0, time.UTC),
			}})
		})
		b.check(err)
		b.exec(fmt.Sprintf("insert into outbox_archive_records values ('outbox_events', '%s', 1, 1)", name))
		s.names = append(s.names, name)
	}
	b.add(1, 1)
	b.await(store.Published, 1) // the destination has joined
	b.service = b.newService(ops.ServiceConfig{Archive: s.archive, ArchiveCatalog: namesCatalog{s.archive}})
	return s
}

func fromArchive(where string, ids ...string) ops.PreviewRequest {
	return ops.PreviewRequest{Verb: ops.VerbReplay, FromArchive: true, Where: where, IDs: ids}
}

func (s *searchFixture) want(r ops.PreviewRequest, events, requests int64) ops.Preview {
	s.Helper()
	s.requests.Store(0)
	p := s.preview(r)
	equal(s.fixture, "events and requests of "+r.Where, [2]int64{p.Events, s.requests.Load()}, [2]int64{events, requests})
	return p
}

func (s *searchFixture) clean(o ops.RunOptions) {
	_, err := s.cleaner(s.store, ops.Config{Policy: ops.Policy{Published: 1000 * time.Hour, Archive: s.archive}}).RunOnce(s.Context(), o)
	s.check(err)
}

// A search lists once, reads a candidate's manifest and data once, and reads the data of a match again.
func TestSearchOpensOnlyArchivesThatCanMatch(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		s := newSearchFixture(newBulk(f, "outbox_events"), archive.JSONL)
		s.clean(ops.RunOptions{DryRun: true})
		s.want(fromArchive("created:2025-01-02"), 1, 1+5+2)
		s.clean(ops.RunOptions{})
		equal(f, "archives", strings.Join(s.want(fromArchive("created:2025-01-02"), 1, 1+3).MatchingArchives, " "), s.names[1])
		s.want(fromArchive("row:2..3"), 2, 1+2*3)
		s.want(fromArchive("", "5", "1"), 2, 1+2*3)
		s.want(fromArchive("created:2024-01-01"), 0, 1)
		s.want(fromArchive("key:k3"), 1, 1+5*2+1)
		page, err := s.service.Archives(f.Context(), ops.ArchivesRequest{Since: "2025-01-02", Until: "2025-01-04"})
		f.check(err)
		equal(f, "listed", len(page.Archives), 2)

		f.check(s.archive.Remove(f.Context(), s.names[0]))
		equal(f, "missing, outside", len(s.want(fromArchive("row:2"), 1, 4).Ineligible), 0)
		equal(f, "missing, inside", len(s.want(fromArchive("row:1"), 0, 1).Ineligible), 1)
		_, err = s.service.ForgetArchives(f.Context(), bulkRequester, ops.ForgetArchivesRequest{Names: s.names[:1]})
		f.check(err)
		s.clean(ops.RunOptions{})
		var rows int
		f.check(f.db.QueryRow("select count(*) from outbox_archive_records").Scan(&rows))
		equal(f, "records, bounds and the removal", rows, 2*4+1)
	})
}

func TestSearchWithAnUnreadableArchive(t *testing.T) {
	s := newSearchFixture(newSQLiteBulk(t), archive.Parquet)
	s.exec("drop table outbox_archive_records") // it is optional
	s.want(fromArchive("key:k3"), 1, 1+5*2+1)
	s.policy.Store(new(func(r *http.Request) string {
		return map[bool]string{true: "InvalidObjectState"}[strings.HasSuffix(r.URL.Path, s.names[0]+".parquet")]
	}))
	_, err := s.service.Preview(t.Context(), bulkRequester, fromArchive("key:k3"))
	_, term, found := strings.Cut(outrider.Hint(err), "--where '")
	if !found || !strings.Contains(err.Error(), s.names[0]) || !strings.Contains(outrider.Hint(err), "restore it in the bucket") {
		t.Fatalf("%v; hint: %s", err, outrider.Hint(err))
	}
	s.want(fromArchive("key:k3 "+strings.TrimSuffix(term, "')")), 1, 1+5+4+1)
}

// timedOut reports a cancellation as a deadline.
type timedOut struct{ context.Context }

func (c timedOut) Err() error {
	if c.Context.Err() != nil {
		return context.DeadlineExceeded
	}
	return nil
}

func TestSearchReportsItsProgressAndTimeLimit(t *testing.T) {
	s := newSearchFixture(newSQLiteBulk(t), archive.JSONL)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	seen := make(chan ops.SearchProgress, 10)
	s.policy.Store(new(func(r *http.Request) string {
		if strings.HasSuffix(r.URL.Path, ".zst") {
			p, _ := s.service.SearchProgress(ctx, bulkRequester)
			seen <- p
			cancel()
		}
		return ""
	}))
	_, err := s.service.Preview(timedOut{ctx}, bulkRequester, fromArchive("row:5"))
	s.wantError(err, context.DeadlineExceeded, "after searching 4 of 5 archives")
	equal(s.fixture, "progress", <-seen, ops.SearchProgress{Searched: 4, Archives: 5})
}

func TestSearchWithAnotherReaderAndExpiredArchives(t *testing.T) {
	s := newSearchFixture(newSQLiteBulk(t), archive.JSONL)
	s.check(s.archive.Remove(t.Context(), s.names[0]))
	for _, reader := range []ops.ArchiveReader{s.archive, struct{ ops.ArchiveReader }{s.archive}} {
		s.service = s.newService(ops.ServiceConfig{Archive: reader, ArchiveCatalog: namesCatalog{s.archive}, Retention: &ops.Policy{ArchiveKeep: 48 * time.Hour}})
		if p := s.preview(fromArchive("key:k3")); p.Events != 1 || p.ArchivesExpiredBefore.IsZero() || len(p.Ineligible) > 0 {
			t.Errorf("%T: %+v", reader, p.Selection)
		}
		equal(s.fixture, "expiry in a recent period", s.preview(fromArchive("since:1d")).ArchivesExpiredBefore, time.Time{})
	}
}

func TestPreviewConsidersAllUnmatchedIDs(t *testing.T) {
	s := newSearchFixture(newSQLiteBulk(t), archive.JSONL)
	s.clean(ops.RunOptions{})
	var ids []string
	for id := range store.MaxRows {
		ids = append(ids, fmt.Sprint(1000+id))
	}
	equal(s.fixture, "only unknown IDs", s.preview(ops.PreviewRequest{Verb: ops.VerbReplay, IDs: ids}).InArchives, false)
	equal(s.fixture, "then an archived ID", s.preview(ops.PreviewRequest{Verb: ops.VerbReplay, IDs: append(ids, "3")}).InArchives, true)
}
