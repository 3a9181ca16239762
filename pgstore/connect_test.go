package pgstore

import (
	"context"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/rowstore"
)

// An operator's changes are as durable as a relay's.
func TestInspectTransactionsAreFlushed(t *testing.T) {
	ctx, dsn := t.Context(), openStore(t).cfg.DSN
	for set, want := range map[string]string{"off": "local", "remote_apply": "remote_apply"} {
		s, err := Open(ctx, Config{DSN: dsn + "&synchronous_commit=" + set, Inspect: true})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close() })
		var inside, after string
		err = s.inTx(ctx, func(tx pgx.Tx) error { return tx.QueryRow(ctx, `show synchronous_commit`).Scan(&inside) })
		if err = errors.Join(err, s.pool.QueryRow(ctx, `show synchronous_commit`).Scan(&after)); err != nil {
			t.Fatal(err)
		}
		if inside != want || after != set {
			t.Errorf("synchronous_commit is %s in the transaction and %s after it, want %s and %s", inside, after, want, set)
		}
	}
}

// A connection error would quote the part of the password that pgx takes for the host or the database.
func TestUnescapedPasswordIsRefused(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // no connection is attempted, even if the DSN is accepted
	for _, dsn := range []string{"postgres://app:top@secret@127.0.0.1:1/shop", "postgres://app:1/secret@127.0.0.1:1/shop"} {
		_, streamErr := Open(ctx, Config{DSN: dsn})
		_, tableErr := OpenTable(ctx, Config{DSN: dsn}, rowstore.Table{})
		for name, err := range map[string]error{"Open": streamErr, "OpenTable": tableErr, "CheckPooler": CheckPooler(ctx, dsn)} {
			if !errors.Is(err, ErrDSN) {
				t.Errorf("%s(%q): got %v, want ErrDSN", name, dsn, err)
			}
		}
	}
}
