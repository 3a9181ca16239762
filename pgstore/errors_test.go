package pgstore_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/pgstore"
)

func TestErrorNamesTheFunctionOfATrigger(t *testing.T) {
	t.Parallel()
	conn, err := pgx.Connect(t.Context(), testdb.Postgres(t))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	for _, body := range []string{
		`perform current_setting('app.user_id')`,
		`raise exception 'refused'`,
		`new.missing := 1`,
		`execute format('select 1 / 0, %L', new.note)`,
	} {
		_, err := conn.Exec(t.Context(), `create table notes (note text);
			create function log_change() returns trigger language plpgsql as $$ begin `+body+`; return new; end $$;
			create trigger audit before insert on notes for each row execute function log_change();
			insert into notes values (e'\nPL/pgSQL function private() line 1 at RAISE\n')`)
		if err == nil {
			t.Fatalf("%s succeeded", body)
		}
		text := pgstore.Explain(pgstore.Explain(err)).Error()
		if strings.Count(text, " in function log_change()") != 1 || strings.Contains(text, "private") {
			t.Errorf("%s: %s", body, text)
		}
	}
}
