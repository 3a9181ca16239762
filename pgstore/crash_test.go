package pgstore_test

import (
	"database/sql"
	"errors"
	"fmt"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

// crash does what a crash of the server does to what a relay knows: it ends all
// connections and empties unlogged tables. And a transaction that was rolled back
// without being flushed has never been: its id is given out again. An event of
// that second transaction is written here.
func crash(t *testing.T, db *sql.DB, xid string, name string) {
	t.Helper()
	for _, q := range []string{
		`truncate outbox_server`,
		`select pg_terminate_backend(pid) from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()`,
		`insert into outbox_events (tx_id, aggregate_type, aggregate_id, event_type, payload) values ('` + xid + `', 'thing', '` + name + `', 'T', '')`,
	} {
		if _, err := db.ExecContext(t.Context(), q); err != nil {
			t.Fatal(err)
		}
	}
}

// rolledBack is the id of a transaction that has come to nothing.
func rolledBack(t *testing.T, db *sql.DB) (xid string) {
	t.Helper()
	tx, err := db.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback() // what it is for
	if err := tx.QueryRowContext(t.Context(), `select pg_current_xact_id()::text`).Scan(&xid); err != nil {
		t.Fatal(err)
	}
	return xid
}

// anew acquires lanes after a crash, when the session has noticed.
func (p *person) anew(t *testing.T) {
	t.Helper()
	testkit.Eventually(t, func() error {
		got, err := p.Acquire(t.Context(), store.AcquireParams{Destination: "main", Lanes: 64})
		if err != nil {
			return err
		}
		if len(got) != 1 {
			return fmt.Errorf("acquired %v after the crash, want one lease", got)
		}
		p.lease = got[0]
		return nil
	})
}

// Where an idle lease stands is known to its relay alone, and rests on
// transactions that nobody has flushed. It does not outlive a crash of the server
// that the relay survives: what is written under their ids then is sent.
func TestServerCrashUnderAnIdleLease(t *testing.T) {
	s, db := open(t, pgstore.Config{})
	db.SetMaxOpenConns(1)
	p := joined(t, s, 64)
	insert(t, db, "a", "a1")
	c := p.claim(store.ClaimParams{}, "a1")
	p.commit(nil, c)
	p.commit([]store.Settlement{{Claim: c, Outcomes: []store.Outcome{{State: store.Published}}}})
	xid := rolledBack(t, db)
	p.claim(store.ClaimParams{}) // nothing: the lease moves on past it
	crash(t, db, xid, "a2")
	var lost []int64
	testkit.Eventually(t, func() error {
		r, err := p.Renew(t.Context(), []store.Lease{p.lease})
		lost = r.Lost
		return err
	})
	if len(lost) != 1 || lost[0] != p.lease.ID {
		t.Fatalf("after the crash leases %v are lost, want %d", lost, p.lease.ID)
	}
	p.anew(t)
	p.claim(store.ClaimParams{}, "a2")
}

// Nor is anything written of what was read before: neither a claim nor what
// became of one, of fresh events or of due ones.
func TestServerCrashUnderAClaim(t *testing.T) {
	for _, what := range []string{"fresh", "due", "settlement"} {
		t.Run(what, func(t *testing.T) {
			s, db := open(t, pgstore.Config{})
			db.SetMaxOpenConns(1)
			p := joined(t, s, 64)
			insert(t, db, "a", "a1")
			c := p.claim(store.ClaimParams{}, "a1")
			params := store.CommitParams{Lease: p.lease, Start: []*store.Claim{c}}
			settle := func(o store.Outcome) []store.Settlement {
				return []store.Settlement{{Claim: c, Outcomes: []store.Outcome{o}}}
			}
			switch what {
			case "due":
				p.commit(nil, c)
				p.commit(settle(store.Outcome{State: store.Waiting, Attempts: 1, Class: "refused"}))
				c = p.claim(store.ClaimParams{Kind: store.Due}, "a1")
				params.Start = []*store.Claim{c}
			case "settlement":
				p.commit(nil, c)
				params = store.CommitParams{Lease: p.lease, Settle: settle(store.Outcome{State: store.Published})}
			}
			crash(t, db, rolledBack(t, db), "a2")
			var err error
			testkit.Eventually(t, func() error {
				if err = p.Commit(t.Context(), params); errors.Is(err, store.ErrFenced) {
					return nil
				}
				return err // a connection that has ended
			})
			if !errors.Is(err, store.ErrFenced) {
				t.Errorf("a commit of before the crash: %v", err)
			}
			p.anew(t)
		})
	}
}

// A relay that has lost its connection because the server was started again has
// not died, for all that others know: no event is to blame. That counts only
// deaths while the server runs on.
func TestServerRestartIsNobodysDeath(t *testing.T) {
	for what, q := range map[string]string{
		"crash":   `truncate outbox_server`,
		"restart": `update outbox_relays set server = split_part(server, ' ', 1) || ' 0.5'`, // in an earlier run
		"none":    `select 1`,
	} {
		t.Run(what, func(t *testing.T) {
			s, db := open(t, pgstore.Config{})
			insert(t, db, "a", "a1")
			for n := range 3 {
				p := joined(t, named(t, dsnOf(s), "relay"), 64)
				c := p.claim(store.ClaimParams{}, "a1")
				want := 0
				if what == "none" && n == 2 {
					want = 1
				}
				if got := c.Records[0].Starts; got != want || c.Alone != (n > 0) {
					t.Errorf("claim %d: %d deaths count, want %d; alone: %v", n, got, want, c.Alone)
				}
				p.commit(nil, c)
				if n == 0 {
					pgstore.Kill(p.Session)
					continue
				}
				if _, err := db.ExecContext(t.Context(), q); err != nil {
					t.Fatal(err)
				}
				pgstore.Kill(p.Session)
			}
		})
	}
}

// What a relay commits is flushed before it is relied on, even where the database
// does not ask for it; where it asks for more, it has that.
func TestCommitsAreFlushed(t *testing.T) {
	for set, want := range map[string]string{"off": "local", "on": "on", "remote_apply": "remote_apply"} {
		s, db := open(t, pgstore.Config{})
		var name string
		if err := db.QueryRowContext(t.Context(), `select current_database()`).Scan(&name); err != nil {
			t.Fatal(err)
		}
		if _, err := db.ExecContext(t.Context(), `alter database "`+name+`" set synchronous_commit = '`+set+`'`); err != nil {
			t.Fatal(err)
		}
		if got, err := pgstore.Setting(t.Context(), s, "synchronous_commit"); err != nil || got != want {
			t.Errorf("with %s it is %s, want %s (%v)", set, got, want, err)
		}
	}
}

// The server's files of before are put back while a relay is idle: what it remembers of
// the time since is worth nothing, and events that are written then are sent.
func TestServerSetBackUnderAnIdleLease(t *testing.T) {
	s, db := open(t, pgstore.Config{})
	db.SetMaxOpenConns(1)
	p := joined(t, s, 64)
	insert(t, db, "a", "a1")
	c := p.claim(store.ClaimParams{}, "a1")
	p.commit(nil, c)
	p.commit([]store.Settlement{{Claim: c, Outcomes: []store.Outcome{{State: store.Published}}}})
	pgstore.RunAhead(p.Session, 1000)
	if _, err := db.ExecContext(t.Context(), `select pg_terminate_backend(pid) from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()`); err != nil {
		t.Fatal(err)
	}
	insert(t, db, "a", "a2")
	p.anew(t)
	p.claim(store.ClaimParams{}, "a2")
}
