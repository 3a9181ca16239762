package tasks

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
)

// usualTypes is the number of task types in a usual application.
const usualTypes = 20

func newDatabaseWithTypes(b *testing.B, dialect outrider.Dialect, types int) *database {
	d := newDatabase(b, dialect)
	d.types = types
	return d
}

// BenchmarkTypes compares a worker whose tasks have many types with one whose tasks have one.
func BenchmarkTypes(b *testing.B) {
	for _, c := range []struct {
		name    string
		dialect outrider.Dialect
		types   int
		change  func(*database) // of both sides
	}{
		{"20", outrider.Postgres, usualTypes, func(*database) {}},
		{"200", outrider.Postgres, 200, func(*database) {}},
		{"MySQL", outrider.MySQL, usualTypes, func(d *database) { d.backlog = 15_000 }},
		{"Groups", outrider.Postgres, usualTypes, func(d *database) { d.backlog, d.groups = 15_000, 60/d.types }},
		{"GroupLimits", outrider.Postgres, usualTypes, func(d *database) { d.backlog, d.groups, d.each.GroupConcurrency = 15_000, 60/d.types, 4 }},
		{"Rates", outrider.Postgres, usualTypes, func(d *database) { d.backlog, d.each.SharedRate = 8000, 2000/float64(d.types) }},
	} {
		b.Run(c.name, func(b *testing.B) {
			many, one := newDatabaseWithTypes(b, c.dialect, c.types), newDatabase(b, c.dialect)
			c.change(many)
			c.change(one)
			compareDrains(b, many.goHandlers("many"), one.goHandlers("one"))
		})
	}
	for name, types := range map[string]int{"Idle20": usualTypes, "Idle200": 200} {
		b.Run(name, func(b *testing.B) {
			many := newDatabase(b, outrider.Postgres)
			many.idleTypes = types - 1
			compareDrains(b, many.goHandlers("many"), newDatabase(b, outrider.Postgres).goHandlers("one"))
		})
	}
}

// BenchmarkTrickle measures the delay of tasks of 19 types while a further type has a backlog, against the same without the backlog.
func BenchmarkTrickle(b *testing.B) {
	busy, quiet := newDatabaseWithTypes(b, outrider.Postgres, usualTypes-1), newDatabaseWithTypes(b, outrider.Postgres, usualTypes-1)
	beside := busy.goHandlers("beside")
	fill := beside.fill
	busy.concurrency, quiet.concurrency, busy.bulkTime = 20, 20, 20*time.Millisecond
	beside.fill = func(n int) {
		fill(n)
		busy.exec(`insert into outbox_tasks (task_type, payload) select 'bulk', '{}' from ` + busy.series(20_000))
		busy.analyze("outbox_tasks")
	}
	compareQueues(b, "p50-ms", queue.latency, beside, quiet.goHandlers("alone"))
}
