package grants

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
)

// A migration that adds a table must also add its grants.
func TestEveryTableIsCovered(t *testing.T) {
	created := regexp.MustCompile(`(?m)^create (?:unlogged )?table (?:if not exists )?(\w+) \(`)
	for _, dialect := range []outrider.Dialect{outrider.Postgres, outrider.MySQL} {
		for _, set := range []migrate.Set{migrate.Stream, migrate.Rows, migrate.Tasks, migrate.Inbox, migrate.Ops} {
			d := Deployment{Dialect: dialect, Features: map[Feature]bool{Outbox: true, Ops: true, Tasks: true, Schedules: true, Batches: true, Inbox: true}}
			if set == migrate.Rows {
				d.Table = &rowstore.Table{Name: "orders"}
			}
			ddl, err := migrate.UpgradeSQL(migrate.Options{Dialect: dialect, Set: set}, 0)
			if err != nil || !created.MatchString(ddl) {
				t.Fatalf("%s has no tables: %v", set, err)
			}
			statements := strings.Join(d.Statements(Relay), "\n")
			for _, table := range created.FindAllStringSubmatch(ddl, -1) {
				if !strings.Contains(statements, "."+table[1]+" to ") {
					t.Errorf("%s: no grant on %s", dialect, table[1])
				}
			}
		}
	}
}

func TestNamesAreQuoted(t *testing.T) {
	for dialect, want := range map[outrider.Dialect]string{
		outrider.Postgres: "grant insert on \"Sales\".\"cap.published\" to \"a\"\"`; b@10.%\"",
		outrider.MySQL:    "grant insert on `Sales`.`cap.published` to `a\"``; b`@`10.%`",
	} {
		d := Deployment{Dialect: dialect, Table: &rowstore.Table{Name: `Sales."cap.published"`},
			Features: map[Feature]bool{Outbox: true}, Users: map[Role]string{App: "a\"`; b@10.%"}}
		if got := d.Statements(App); !slices.Contains(got, want) {
			t.Errorf("want %s in %s", want, got)
		}
	}
}
