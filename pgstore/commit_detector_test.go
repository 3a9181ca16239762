package pgstore

import (
	"testing"

	"github.com/jackc/pgx/v5"
)

func TestCommitDetector(t *testing.T) {
	var d commitDetector
	for _, step := range []struct {
		name      string
		lastID    int64
		snap      string
		nextXID   uint64
		arrivals  int64
		committed bool
	}{
		{"the first poll", 5, "100:100:", 100, 0, true},
		{"nothing happens", 5, "100:100:", 100, 0, false},
		{"an unrelated commit", 5, "101:101:", 101, 0, false},
		{"a writer inserts", 7, "101:101:", 102, 2, false},
		{"a later, unrelated commit", 7, "101:103:101", 103, 0, false},
		{"a second writer inserts and commits", 8, "101:104:101", 104, 1, true},
		{"another unrelated commit", 8, "101:105:101", 105, 0, false},
		{"the first writer commits", 8, "105:105:", 105, 0, true},
		{"the relay commits", 8, "106:106:", 106, 0, false},
		{"the sequence is set back", 2, "107:107:", 107, 1, true},
	} {
		snap, err := parseSnapshot(step.snap)
		if err != nil {
			t.Fatal(err)
		}
		arrivals, committed := d.observe(writerState{step.lastID, snap, step.nextXID})
		if arrivals != step.arrivals || committed != step.committed {
			t.Errorf("%s: %d arrivals, committed %t; want %d, %t", step.name, arrivals, committed, step.arrivals, step.committed)
		}
	}
}

// The first insert does not change last_value, and a running writer can be beyond the snapshot's xmax.
func TestWriterStateCoversAnOpenWriter(t *testing.T) {
	s := openStore(t)
	before, err := s.writerState(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	tx, err := s.pool.BeginTx(t.Context(), pgx.TxOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback(t.Context())
	var xid uint64
	err = tx.QueryRow(t.Context(), `insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('a', 'k', 'T') returning tx_id`).Scan(&xid)
	if err != nil {
		t.Fatal(err)
	}
	open, err := s.writerState(t.Context(), nil)
	if err != nil || before.lastID != 0 || open.lastID != 1 || open.nextXID <= xid {
		t.Errorf("before the insert %+v, during transaction %d %+v: %v", before, xid, open, err)
	}
}
