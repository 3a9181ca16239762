package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/archive/parquetfile"
	"github.com/outrider-dev/outrider/archive/s3bucket"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

const (
	bucketDelay  = 20 * time.Millisecond
	hourlyEvents = 200
	fullArchives = 8
)

// distantBucket counts requests, and delays those that read.
type distantBucket struct {
	faults.Bucket
	requests atomic.Int64
}

func (b *distantBucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.requests.Add(1)
	if r.Method != http.MethodPut {
		time.Sleep(bucketDelay)
	}
	b.Bucket.ServeHTTP(w, r)
}

// downloadAll returns the milliseconds that it takes to download each data file in turn.
func (b *distantBucket) downloadAll(ctx context.Context, server *httptest.Server) (float64, error) {
	keys, _ := b.Contents()
	start := time.Now()
	for _, key := range keys {
		if !strings.HasSuffix(key, string(archive.JSONL)) {
			continue
		}
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+"/"+b.Name+"/"+key, nil)
		if err != nil {
			return 0, err
		}
		response, err := server.Client().Do(r)
		if err != nil {
			return 0, err
		}
		_, err = io.Copy(io.Discard, response.Body)
		if err := cmp.Or(err, response.Body.Close(), expect("status", response.StatusCode, http.StatusOK)); err != nil {
			return 0, err
		}
	}
	return millisecondsSince(start), nil
}

func (b *bench) search(ctx context.Context) error {
	d, err := b.open(ctx, "search", 0, (*database).register)
	if err != nil {
		return err
	}
	for _, format := range []archive.Format{archive.JSONL, archive.Parquet} {
		if err := b.searchFullArchives(ctx, d, format); err != nil {
			return err
		}
	}
	return b.searchBucket(ctx, d)
}

// searchFullArchives uses a directory, because the bucket's contents would count as memory.
func (b *bench) searchFullArchives(ctx context.Context, d *database, format archive.Format) error {
	a, err := archive.NewDir(b.dir, archive.Config{Source: rand.Text(), Format: format, Parquet: parquetfile.Codec{}})
	if err != nil {
		return err
	}
	if err := d.writeArchives(ctx, a, fullArchives, b.events/20, 200); err != nil {
		return err
	}
	memoryErr := resetPeakMemory()
	if err := d.previewArchived(ctx, a, "key:*-0", fullArchives); err != nil {
		return err
	}
	peak, err := peakMegabytes(os.Getpid())
	if err := cmp.Or(memoryErr, err); err != nil {
		fmt.Fprintln(b.out, "peak memory is unknown:", err)
	} else {
		b.check("peak memory, "+string(format)+" (MB)", peak, atMost(200))
	}
	return nil
}

func (b *bench) searchBucket(ctx context.Context, d *database) error {
	bucket := &distantBucket{Bucket: faults.Bucket{Name: "archive"}}
	server := httptest.NewServer(bucket)
	defer server.Close()
	storage, err := s3bucket.New(s3bucket.Config{Endpoint: server.URL, Region: "local", Bucket: bucket.Name, AccessKeyID: "id", SecretAccessKey: "secret"})
	if err != nil {
		return err
	}
	a, err := archive.NewBucket(storage, archive.Config{Source: "bench"})
	if err != nil {
		return err
	}
	if err := d.writeArchives(ctx, a, b.archives, hourlyEvents, 16); err != nil {
		return err
	}
	cleaner, err := ops.NewCleaner(d.store, ops.Config{DB: d.db, Dialect: d.engine.dialect, Job: "outbox_events", Logger: silent, Policy: ops.Policy{Published: retention, Archive: a}})
	if err != nil {
		return err
	}
	start := time.Now()
	if _, err := cleaner.RunOnce(ctx, ops.RunOptions{}); err != nil {
		return err
	}
	b.note("recording the ranges (ms)", millisecondsSince(start))

	bucket.requests.Store(0)
	hour := b.archives / 2
	if err := d.previewArchived(ctx, a, "created:"+archivedHour(hour).Format(time.RFC3339)+".."+archivedHour(hour+1).Format(time.RFC3339), hourlyEvents); err != nil {
		return err
	}
	b.check("requests for one hour", float64(bucket.requests.Swap(0)), atMost(50))

	start = time.Now()
	if err := d.previewArchived(ctx, a, fmt.Sprintf("key:%d-0", hour), 1); err != nil {
		return err
	}
	took, requests := millisecondsSince(start), float64(bucket.requests.Load())
	b.note("requests for one key", requests)
	b.check("requests per archive, rounded", math.Round(10*requests/float64(b.archives))/10, atMost(2))
	baseline, err := bucket.downloadAll(ctx, server)
	if err == nil {
		b.compareOnce("search vs. downloads in turn (ms)", took, baseline, atMost(0.5))
	}
	return err
}

func archivedHour(n int) time.Time { return time.Date(2025, 1, 1, n, 0, 0, 0, time.UTC) }

// writeArchives writes hourly archives with random IDs, and records them without their ranges.
func (d *database) writeArchives(ctx context.Context, a *archive.Archive, archives, events, randomBytes int) error {
	records, random := make([]string, archives), make([]byte, 16+randomBytes)
	for hour := range archives {
		name, err := a.Write(ctx, func(yield func(store.Retained) error) (err error) {
			for i := 0; i < events && err == nil; i++ {
				rand.Read(random)
				id := fmt.Sprintf("%x", random[:16])
				event := outrider.Event{ID: id, Key: fmt.Sprint(hour, "-", i), Type: "OrderPlaced", Payload: fmt.Appendf(nil, `{"order":"%x"}`, random[16:])}
				err = yield(store.Retained{
					Record: outrider.Record{Event: event, Row: id, CreatedAt: archivedHour(hour).Add(time.Duration(i) * time.Millisecond)},
					States: map[string]store.State{"main": store.Published},
				})
			}
			return err
		})
		if err != nil {
			return err
		}
		records[hour] = fmt.Sprintf("('outbox_events', '%s', %d, %d)", name, events, time.Now().UnixMicro())
	}
	return execAll(ctx, d.db, "delete from outbox_archive_records", "insert into outbox_archive_records values "+strings.Join(records, ", "))
}

func (d *database) previewArchived(ctx context.Context, a *archive.Archive, where string, want int) error {
	c := d.service.Config()
	c.Archive = a
	s, err := ops.NewService(c)
	if err != nil {
		return err
	}
	p, err := s.Preview(ctx, ops.Actor{Name: "bench"}, ops.PreviewRequest{Verb: ops.VerbReplay, FromArchive: true, Where: where})
	return cmp.Or(err, expect("selected events", p.Events, want))
}
