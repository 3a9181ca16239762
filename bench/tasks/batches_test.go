package tasks

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// batches is goHandlers for members of batches of a size. Each batch is followed by a task, whose completion counts toward the time.
func (d *database) batches(name string, size int, keyed bool) queue {
	outbox, err := outrider.New(outrider.Config{Dialect: d.dialect})
	d.check(err)
	q := d.nativeQueue(name, func(handle func()) func() {
		return d.runService(service.Config{Tasks: map[string]task.Type{
			"job":  {Do: func(context.Context, *store.Task) error { handle(); return nil }},
			"then": {Do: func(context.Context, *store.Task) error { return nil }},
		}})
	})
	q.unfinished = `select (select count(*) from outbox_tasks where status in ('PENDING', 'RUNNING')) + (select count(*) from outbox_task_batches where ended_at is null)`
	q.fill = func(n int) {
		d.exec(`truncate outbox_tasks`, `truncate outbox_task_batches`)
		tx, err := d.pool.BeginTx(d.Context(), nil)
		d.check(err)
		began := time.Now()
		for first := 0; first < n; first += size {
			members := make([]outrider.Task, min(size, n-first))
			for i := range members {
				members[i] = outrider.Task{Type: "job", Payload: []byte(`{"n": 1}`)}
				if keyed {
					members[i].MemberKey = fmt.Sprint(i)
				}
			}
			_, err := outbox.AddBatch(d.Context(), tx, outrider.Batch{Name: fmt.Sprint("upload-", first), Then: &outrider.Task{Type: "then"}}, members...)
			d.check(err)
		}
		d.check(tx.Commit())
		d.ReportMetric(float64(n)/time.Since(began).Seconds(), "enqueued/s")
		d.analyze("outbox_tasks")
		d.analyze("outbox_task_batches")
	}
	return q
}

// BenchmarkBatches compares members of batches with other tasks.
func BenchmarkBatches(b *testing.B) {
	for name, dialect := range map[string]outrider.Dialect{"Postgres": outrider.Postgres, "MySQL": outrider.MySQL} {
		large := func(b *testing.B) *database {
			b.Helper()
			d := newDatabase(b, dialect)
			d.backlog = 100_000
			return d
		}
		for shape, size := range map[string]int{"One": million, "OfTen": 10} {
			for keys, keyed := range map[string]bool{"Plain": false, "Keyed": true} {
				b.Run(name+"/"+shape+"/"+keys, func(b *testing.B) {
					compareDrains(b, large(b).batches("members", size, keyed), large(b).goHandlers("plain"))
				})
			}
		}
	}
}
