package rowstore_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// monthly is a table whose partitions m8, m7 and m6 cover the months that many months ago.
type monthly struct {
	*database
	*cleaner
	now     time.Time
	integer bool
}

func (m *monthly) start(month int) string {
	at := time.Date(m.now.Year(), m.now.Month()+time.Month(month), 1, 0, 0, 0, 0, time.UTC)
	if m.integer {
		return fmt.Sprint(at.UnixMilli())
	}
	return `'` + at.Format(time.DateTime) + m.byDialect(`+00`, ``, ``) + `'`
}

// newMonthly creates the table. function is MySQL's partitioning function, or "" for RANGE COLUMNS.
func newMonthly(t *testing.T, db *database, columnType, function string) *monthly {
	t.Helper()
	m := &monthly{database: db, now: time.Now().UTC(), integer: columnType == "bigint"}
	ddl := `create table monthly (id bigint ` + db.byDialect(`generated always as identity`, `auto_increment`, ``) + `,
		status varchar(20) check (status <> ''), created ` + columnType + ` not null default ` + m.start(0) + `, primary key (id, created)) partition by range `
	var partitions []string
	for n := 8; n >= 6; n-- {
		partitions = append(partitions, db.byDialect(
			fmt.Sprintf(`create table m%d partition of monthly for values from (%s) to (%s)`, n, m.start(-n), m.start(1-n)),
			fmt.Sprintf(`partition m%d values less than (%s(%s))`, n, function, m.start(1-n)), ``))
	}
	key := `columns (created)`
	if function != "" {
		key = `(` + function + `(created))`
	}
	db.exec(t, `drop table if exists monthly`)
	db.exec(t, ddl+db.byDialect(`(created); `+strings.Join(partitions, `; `), key+` (`+strings.Join(partitions, `, `)+`)`, ``))
	m.cleaner = db.cleaner(t, rowstore.Table{Name: "monthly", CreatedAt: "created", Status: &rowstore.Status{Failed: "FAILED"}})
	return m
}

func (m *monthly) insert(status string, months ...int) {
	m.t.Helper()
	for _, month := range months {
		m.exec(m.t, `insert into monthly (status, created) values ('`+status+`', `+m.start(month)+`)`)
	}
}

func (m *monthly) trim() error {
	_, err := m.SQLStore.Trim(m.t.Context(), retentionWeek, 100)
	return err
}

func (m *monthly) expectPartitions(like, want string) {
	m.t.Helper()
	m.expectColumn(m.t, `select name from (`+m.byDialect(`select inhrelid::regclass::text as name from pg_inherits where inhparent = 'monthly'::regclass`,
		`select partition_name as name from information_schema.partitions where table_schema = database() and table_name = 'monthly'`, ``)+
		`) p where name like '`+like+`' order by name`, want)
}

// longReader holds a lock on the table until end is called.
func (m *monthly) longReader() (end func()) {
	tx, err := m.BeginTx(m.t.Context(), nil)
	noError(m.t, err)
	_, err = tx.Exec(`select count(*) from monthly`)
	noError(m.t, err)
	return func() { noError(m.t, tx.Rollback()) }
}

func onPartitioning(t *testing.T, f func(*testing.T, *database), required ...string) {
	t.Helper()
	onKinds(t, serverKinds, f, required...)
}

func TestPartitionsWithUnselectedRowsAreKept(t *testing.T) {
	t.Parallel()
	onPartitioning(t, func(t *testing.T, db *database) {
		m := newMonthly(t, db, "bigint", "")
		db.exec(t, `alter table monthly add saga varchar(20), add expires_at bigint`)
		m.cleaner = db.cleaner(t, rowstore.Table{Name: "monthly", CreatedAt: "created", Status: &rowstore.Status{}, Where: "saga = 'CREATED'", OutsideWhere: "delete", ExpiresAt: "expires_at"})
		db.exec(t, fmt.Sprintf(`insert into monthly (status, created, saga, expires_at) values ('PUBLISHED', %[1]s, 'STARTED', 1),
			('PENDING', %[2]s, 'DRAFT', null), ('PENDING', %[2]s, null, null), ('PUBLISHED', %[2]s, 'CREATED', null), ('PENDING', %[3]s, 'CREATED', 1)`,
			m.start(-8), m.start(-7), m.start(-6)))
		noError(t, m.trim())
		m.run(afterWeek, 2)
		m.pass(afterWeek, func(s store.Segment) { t.Errorf("%+v remains", s) })
		m.expectPartitions("m_", "m6 m7")
		db.expectColumn(t, `select status from monthly`, "PENDING PENDING PENDING")
	})
}

func TestPartitionsAreCreatedAndDropped(t *testing.T) {
	onPartitioning(t, func(t *testing.T, db *database) {
		keys := [][2]string{{"timestamptz"}, {"timestamp"}, {"bigint"}}
		if db.dialect == outrider.MySQL {
			keys = [][2]string{{"datetime"}, {"datetime(6)", "to_days"}, {"timestamp", "unix_timestamp"}, {"bigint"}}
		}
		for _, key := range keys {
			t.Log(key)
			m := newMonthly(t, db, key[0], key[1])
			noError(t, m.trim())
			m.insert("PUBLISHED", -8, -7, -6, -5, -4, -3, -2)
			m.insert("FAILED", -7)
			m.insert("PENDING", -1, 0, 1, 2, 3)
			m.run(afterWeek, 7)
			noError(t, m.trim()) // does not create the dropped partitions again
			m.expectPartitions("m_", "m7")
			m.pass(afterWeek, func(s store.Segment) { t.Errorf("%+v remains", s) })
			db.expectColumn(t, `select count(*) from monthly`, "6")
		}
	}, "Postgres", "MySQL")
}

func TestReinsertIntoDroppedPartitions(t *testing.T) {
	onPartitioning(t, func(t *testing.T, db *database) {
		for _, columnType := range strings.Fields(db.byDialect("timestamptz timestamp bigint", "datetime", "")) {
			m := newMonthly(t, db, columnType, "")
			noError(t, m.trim())
			m.insert("PUBLISHED", -8, -8, -6)
			m.insert("PENDING", 0)
			archived := m.run(afterWeek, 3)
			m.expectPartitions("m_", "")
			for destination := range archived[0].States {
				_, err := m.SQLStore.Reinsert(t.Context(), destination, archived, nil, nil)
				noError(t, err)
			}
			db.expectColumn(t, `select count(*) from monthly where status = 'PENDING'`, "4")
		}
	}, "Postgres", "MySQL")
}

func TestPartitionDropRechecksAndYields(t *testing.T) {
	onPartitioning(t, func(t *testing.T, db *database) {
		m := newMonthly(t, db, "bigint", "")
		noError(t, m.trim())
		if db.dialect == outrider.MySQL {
			m.pass(afterWeek, func(s store.Segment) { t.Errorf("dropping %s could reset AUTO_INCREMENT", s.Partition) })
		}
		m.insert("PENDING", -7, -6, -5, -4, -3, -2, -1, 0)
		s, fenced := m.only(), errors.New("fenced")
		if err := m.Drop(t.Context(), s, func(context.Context, outrider.Execer) error { return fenced }); !errors.Is(err, fenced) {
			t.Errorf("drop returned %v", err)
		}
		end := m.longReader()
		m.expectChanged(s)
		end()

		// The insert commits after Drop has found the partition empty.
		late, err := db.BeginTx(t.Context(), nil)
		noError(t, err)
		_, err = late.Exec(`insert into monthly (status, created) values ('PENDING', ` + m.start(-8) + `)`)
		noError(t, err)
		result := make(chan error, 1)
		go func() { result <- m.Drop(t.Context(), s, nil) }()
		waiting := db.byDialect(`select count(*) from pg_locks where relation = 'monthly'::regclass and not granted`,
			`select count(*) from information_schema.processlist where db = database() and info like 'lock tables%'`, ``)
		testkit.Until(t, "Drop to wait or return", func() bool { return len(result) > 0 || db.text(t, waiting) != "0" })
		noError(t, late.Commit())
		if err := <-result; !errors.Is(err, store.ErrSegmentChanged) {
			t.Errorf("drop returned %v", err)
		}
		db.expectColumn(t, `select count(*) from monthly`, "9")
	}, "Postgres", "MySQL")
}

func TestPartitionsWithCatchAll(t *testing.T) {
	onPartitioning(t, func(t *testing.T, db *database) {
		m := newMonthly(t, db, "bigint", "")
		db.exec(t, db.byDialect(`create table rest partition of monthly default`, `alter table monthly add partition (partition rest values less than (maxvalue))`, ``))
		m.insert("PUBLISHED", -3)
		m.insert("PENDING", 0)
		end := m.longReader()
		if m.trim() == nil {
			t.Error("the lock timeout was not reported")
		}
		end()
		noError(t, m.trim())
		m.insert("PENDING", 1, 2, 3)
		m.run(afterWeek, 1)
		m.expectPartitions("m_", "")
		db.expectColumn(t, `select count(*) from `+db.byDialect(`rest`, `monthly partition (rest)`, ``), db.byDialect("1", "0", ""))
		db.expectColumn(t, `select count(*) from monthly`, "4")
	}, "Postgres", "MySQL")
}

func TestPartitionsAreLeftUnchanged(t *testing.T) {
	db, role := withRelayRole(t)
	own := `grant create on schema public to ` + role
	for _, table := range []string{"monthly", "m6", "m7", "m8"} {
		own += `; alter table ` + table + ` owner to ` + role
	}
	const partman = `; create table part_config (parent_table text)`
	for name, setup := range map[string]string{
		"not the owner":         `select`,
		"pg_partman":            own + partman + `; insert into part_config values ('public.monthly')`,
		"unreadable pg_partman": own + partman + `; revoke all on part_config from ` + role,
		"irregular":             own + `; alter table monthly detach partition m6; alter table monthly attach partition m6 for values from ('2001-01-01') to ('2001-01-11')`,
	} {
		t.Run(name, func(t *testing.T) {
			m := newMonthly(t, db, "timestamptz", "")
			db.exec(t, `drop table if exists part_config; `+setup)
			m.insert("PUBLISHED", -8)
			noError(t, m.trim())
			m.run(afterWeek, 1)
			m.expectPartitions("%", "m6 m7 m8")
		})
	}
	t.Run("except by the owner", func(t *testing.T) {
		m := newMonthly(t, db, "timestamptz", "")
		db.exec(t, `drop table if exists part_config; `+own+partman+`; alter table monthly enable row level security; alter table m6 replica identity full`)
		end := m.longReader()
		noError(t, m.trim())
		end()
		db.expectColumn(t, `select distinct concat(relrowsecurity, relreplident) from pg_class where relkind = 'r' and relname like 'monthly_p%'`, "tf")
		m.run(afterWeek, 0)
		m.expectPartitions("m_", "")
	})
}
