package rowstore_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
)

// BenchmarkFingerprints drains an adopted table with and without the migration that adds the
// fingerprints. Each iteration is one pair, and the benchmark reports the medians.
func BenchmarkFingerprints(b *testing.B) {
	const doublings = 15 // 32,768 rows
	for _, kind := range []string{"Postgres", "MySQL", "SQLite"} {
		b.Run(kind, func(b *testing.B) {
			with, without := kinds[kind](b), kinds[kind](b)
			without.withoutFingerprints(b)
			order := []*database{with, without}
			rates := map[*database][]float64{}
			var ratios []float64
			for i := 0; b.Loop(); i++ {
				for _, db := range order {
					rates[db] = append(rates[db], db.drainRate(b, "prices_"+strconv.Itoa(i), doublings))
				}
				ratios = append(ratios, rates[with][i]/rates[without][i])
				slices.Reverse(order)
			}
			median := func(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
			b.ReportMetric(median(rates[with]), "events/s-with")
			b.ReportMetric(median(rates[without]), "events/s-without")
			b.ReportMetric(median(ratios), "ratio")
		})
	}
}

// drainRate fills a new table, and returns the events per second that a relay delivers from it.
func (db *database) drainRate(t testing.TB, name string, doublings int) float64 {
	t.Helper()
	table := db.createPrices(t, name)
	deliveryModes["status"](&table)
	table.AggregateID, table.CreatedAt, table.Order = "id", "since", []string{"id"}
	db.exec(t, `create index `+name+`_status on `+name+` (status, id)`)
	db.exec(t, `insert into `+name+` (payload, since) values ('`+strings.Repeat("x", 200)+`', '2026-01-01 00:00:00')`)
	for range doublings {
		db.exec(t, `insert into `+name+` (payload, since) select payload, since from `+name)
	}
	s, sk := db.open(t, table), memsink.New(memsink.Config{})
	defer s.Close()
	began := time.Now()
	defer relays(t, s, sk, func(c *relay.Config) { c.MaintainEvery = 0 })()
	for sk.Len() < 1<<doublings {
		if time.Since(began) > testkit.Patience {
			t.Fatalf("only %d events have arrived", sk.Len())
		}
		time.Sleep(time.Millisecond) // testkit.Until would pause too long for a measurement
	}
	return float64(sk.Len()) / time.Since(began).Seconds()
}
