package rowstore_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

func TestPrintedPartitionFixRestoresInserts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		create               func(testing.TB) *database
		columnType, function string
		irregular            bool
	}{
		"Postgres":  {onPostgres, "timestamptz", "", false},
		"irregular": {onPostgres, "timestamptz", "", true},
		"MySQL":     {onMySQL, "datetime", "", false},
		"MariaDB":   {onMariaDB, "datetime", "to_days", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMonthly(t, c.create(t), c.columnType, c.function)
			if c.irregular {
				m.exec(t, `create table long partition of monthly for values from (`+m.start(-5)+`) to (`+m.start(-3)+`)`)
			}
			m.insert("PUBLISHED", -7)
			warnings := func() string {
				status, err := m.SQLStore.Status(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				return strings.Join(status.Warnings, "\n")
			}
			d, err := m.SQLStore.Diagnose(t.Context())
			i := slices.IndexFunc(d.Findings, func(f store.Finding) bool { return f.Code == "partition-missing" })
			if err != nil || i < 0 {
				t.Fatalf("findings are %+v, error %v", d.Findings, err)
			}
			_, statements, found := strings.Cut(d.Findings[i].Fix, "owner, run: ")
			if got := warnings(); !found || !strings.Contains(got, "inserts fail") || !strings.Contains(got, statements) {
				t.Fatalf("the fix is %q, and status warns %q", d.Findings[i].Fix, got)
			}
			m.exec(t, statements)
			now := `utc_timestamp()`
			if m.dialect == outrider.Postgres {
				now = `now()`
			}
			m.exec(t, `insert into monthly (status, created) values ('PENDING', `+now+`)`)
			if rows := m.text(t, `select count(*) from monthly`); rows != "2" || warnings() != "" {
				t.Errorf("the table has %s rows, and status warns %q", rows, warnings())
			}
		})
	}
}
