package watch

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

func TestPollerSignalsOnlyPossibleWork(t *testing.T) {
	t.Parallel()
	p := poller{idle: time.Second}
	for _, step := range []struct {
		name string
		seen summary
		want bool
	}{
		{"the first poll", summary{}, true},
		{"nothing happens", summary{}, false},
		{"a new row", summary{lastID: 5, pending: 1, checksum: 5}, true},
		{"a late commit replaces it", summary{lastID: 5, pending: 1, checksum: 4}, true},
		{"the last pending row is settled", summary{lastID: 5}, false},
		{"a delayed row", summary{lastID: 6}, true},
		{"an operator's change", summary{lastID: 6, changes: 1}, true},
		{"the delayed row is due", summary{lastID: 6, changes: 1, due: 6}, true},
		{"it is claimed", summary{lastID: 6, changes: 1}, false},
	} {
		if got := p.observe(time.Time{}, step.seen, 0, nil); got != step.want {
			t.Errorf("%s: signaled %t, want %t", step.name, got, step.want)
		}
	}
}

// pollsAndClaims simulates a relay for ten seconds in which an event arrives after each gap.
func pollsAndClaims(p *poller, gap time.Duration) (polls, claims int) {
	var done, claimed int64
	for now := time.Duration(0); now < 10*time.Second; now += p.wait {
		at, arrived := time.Unix(1, 0).Add(now), int64(now/gap)
		signaled := p.skip(at, claimed)
		if !signaled {
			polls++
			signaled = p.observe(at, summary{lastID: arrived, pending: int(arrived - done)}, 0, nil)
		}
		if claimed = 0; signaled {
			claims++
			claimed, done = arrived-done, arrived
		}
	}
	return polls, claims
}

func TestStreamOfEventsNeedsNoPolls(t *testing.T) {
	t.Parallel()
	for _, load := range []struct {
		rate, maxPolls, minClaims, maxClaims int
	}{
		{rate: 2000, maxPolls: 10, minClaims: 4900, maxClaims: 5000},
		{rate: 100, maxPolls: 10, minClaims: 480, maxClaims: 530},
		{rate: 10, maxPolls: 1100, minClaims: 99, maxClaims: 105},
	} {
		polls, claims := pollsAndClaims(newPoller(2*time.Millisecond, 50*time.Millisecond), time.Second/time.Duration(load.rate))
		if polls > load.maxPolls || claims < load.minClaims || claims > load.maxClaims {
			t.Errorf("%d polls and %d claims, want %+v", polls, claims, load)
		}
	}
}

func TestPollingResumesAfterAStream(t *testing.T) {
	t.Parallel()
	p := newPoller(2*time.Millisecond, 50*time.Millisecond)
	pollsAndClaims(p, time.Millisecond)
	if p.skip(time.Unix(11, 0).Add(30*time.Millisecond), 0) {
		t.Fatal("30 ms after the last event, the poller still does not poll")
	}
	p.previous.pending = 1
	if !p.observe(time.Unix(12, 0), p.previous, 0, nil) {
		t.Error("a pending row was compared with a poll from before the stream")
	}
}

func TestFallbackNeedsAnIndex(t *testing.T) {
	t.Parallel()
	for where, want := range map[string]string{``: `select max("created_at") from t`, `status = 'PENDING'`: ``} {
		table := &mapping.Table{Spec: &mapping.Spec{CreatedAt: "created_at"}, Dialect: sqldb.For(outrider.Postgres), Quoted: "t", IDColumn: &sqldb.Column{Class: sqldb.UUID},
			Indexes: []sqldb.Index{{Key: []string{"status", "created_at"}, Ordered: true}, {Key: []string{"created_at"}, Ordered: true, Where: where}}}
		if got := newestQuery(&mapping.Mapping{Table: table}); got != want {
			t.Errorf("index where %q: got %q, want %q", where, got, want)
		}
	}
}

func TestSlowNetworkIsNotASlowQuery(t *testing.T) {
	t.Parallel()
	for roundTrip, want := range map[time.Duration]bool{0: true, time.Minute: false} {
		slow := throttle{polled: time.Now(), measured: time.Now(), took: time.Minute, roundTrip: roundTrip}
		if got := slow.postpones(t.Context()); got != want {
			t.Errorf("round trip of %v: postponed %t, want %t", roundTrip, got, want)
		}
	}
}
