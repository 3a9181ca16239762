package adopt

import (
	"database/sql"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// What the database counts up is the order of events, whatever it is called, unless the id is
// counted up itself.
func TestCountedOrder(t *testing.T) {
	const rest = `, aggregate_id varchar(9), payload varchar(9), created_at timestamp null, sequence int`
	for _, x := range []struct{ name, kind, columns, want string }{
		{"auto_increment", "mysql", `id char(36) primary key, CreatedID int auto_increment unique`, "CreatedID"},
		{"auto_increment", "mariadb", `id char(36) primary key, CreatedID int auto_increment unique`, "CreatedID"},
		{"identity", "postgres", `id uuid primary key, n bigint generated always as identity`, "n"},
		{"serial", "postgres", `id uuid primary key, n bigserial`, "n"},
		{"beside a number of the application's", "postgres", `id bigint primary key, n bigserial`, "n"},
		{"the id", "postgres", `id bigserial primary key, n bigserial`, ""},
		{"the id", "mysql", `id int auto_increment primary key`, ""},
		{"a number that the application gives", "mysql", `id int primary key`, "created_at"},
		{"none", "postgres", `id uuid primary key, n bigint`, "sequence"},
		{"none", "sqlite", `id text primary key, n integer`, "sequence"},
	} {
		t.Run(x.kind+" "+x.name, func(t *testing.T) {
			t.Parallel()
			db, dialect := open(t, x.kind)
			sign(t, db, dialect, `create table t (`+x.columns+rest+`)`, "")
			r, err := Look(t.Context(), db, dialect, "t")
			if err != nil {
				t.Fatal(err)
			}
			var want []string
			if x.want != "" {
				want = []string{x.want}
			}
			if !slices.Equal(r.Table.Order, want) {
				t.Errorf("the order is %q, want %q", r.Table.Order, want)
			}
		})
	}
}

// Outboxes of .NET say when an event occurred and was processed, and that it is in UTC.
func TestTimesOfDotNet(t *testing.T) {
	db, err := sql.Open("pgx", testdb.Postgres(t)+"&timezone=America/New_York")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for _, x := range [][2]string{{"OccurredOnUtc", "ProcessedOnUtc"}, {"OccurredOn", "ProcessedOn"}, {"OccurredAt", "ProcessedAt"}, {"occurred_at_utc", "processed_at_utc"}, {"CreatedOnUtc", "ProcessedDateUtc"}} {
		sign(t, db, outrider.Postgres, `drop table if exists t; create table t ("Id" uuid primary key, "Type" text, "Content" jsonb, "`+x[0]+`" timestamp, "`+x[1]+`" timestamp, "Error" text, "AggregateId" uuid)`, "")
		r, err := Look(t.Context(), db, outrider.Postgres, "t")
		if err != nil {
			t.Fatal(err)
		}
		if m := r.Table; m.CreatedAt != x[0] || !slices.Equal(m.Order, x[:1]) || m.PublishedAt != x[1] {
			t.Errorf("created at %q, in order of %q, published at %q; want %q", m.CreatedAt, m.Order, m.PublishedAt, x)
		}
		if utc := strings.HasSuffix(strings.ToLower(x[0]), "utc"); utc != (r.Table.Zone == "UTC") {
			t.Errorf("%s is in the zone %s", x[0], r.Table.Zone)
		}
	}
}
