package embedded

import (
	"database/sql"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

const secondSet = "creating a second set of tables"

// withSetInJobs returns the settings of a Node.js application whose database has a set in the schema jobs.
func withSetInJobs(t *testing.T, set migrate.Set) (Settings, *sql.DB) {
	t.Helper()
	s := nodeApplication(Options{})
	s.Mode, s.DSN = modeRun, testdb.Postgres(t)
	db, err := sql.Open("pgx", s.DSN)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.Postgres, Set: set, Schema: "jobs"}); err != nil {
		t.Fatal(err)
	}
	return s, db
}

func TestTablesInAnotherSchemaAreNamed(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		set                        migrate.Set
		client, query, own, advice string
	}{
		"node":              {migrate.Tasks, "node", "", "public", "set the option schema to"},
		"spring":            {migrate.Tasks, "", "", "public", "set outrider.schema to"},
		"only events there": {migrate.Stream, "python", "", "public", "set the option schema to"},
		"schema in the URL": {migrate.Tasks, "node", "schema=app", "app", "set the option schema to"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, db := withSetInJobs(t, test.set)
			s.Client = test.client
			if test.query != "" {
				s.DSN = testdb.WithParams(s.DSN, test.query)
			}
			if _, err := db.Exec("create schema app"); err != nil {
				t.Fatal(err)
			}
			both := "the schema " + test.own + " lacks tables that Outrider needs, but such tables exist in jobs"
			output := runUntil(t, s, "failed "+both)
			if !strings.Contains(output, test.advice) || strings.Contains(output, "migrat") || strings.Contains(output, "create") {
				t.Errorf("want advice to set the schema, and none to create tables:\n%s", output)
			}

			s.CreateTables = true
			if output := runUntil(t, s, "ready "); !strings.Contains(output, `warn msg="`+secondSet+": "+both) {
				t.Errorf("want a warning that names both schemas:\n%s", output)
			}
			if output := runUntil(t, s, "ready "); strings.Contains(output, secondSet) {
				t.Errorf("a start that creates nothing warns:\n%s", output)
			}
		})
	}
}

func TestSchemaOptionOverridesTheFileAndTheURL(t *testing.T) {
	t.Parallel()
	s, db := withSetInJobs(t, migrate.Tasks)
	s.Schema, s.CreateTables = "jobs", true
	s.DSN, s.FileText = testdb.WithParams(s.DSN, "schema=public"), "sources: [{name: main, postgres: {schema: other}}]"
	output := runUntil(t, s, "ready ")
	var schemas string
	err := db.QueryRow(`select string_agg(distinct schemaname, ',') from pg_tables where tablename like 'outbox%'`).Scan(&schemas)
	if err != nil || schemas != "jobs" || strings.Contains(output, secondSet) {
		t.Errorf("tables in %s, %v:\n%s", schemas, err, output)
	}
}

func TestTablesOfTheApplicationOrOfAnotherSourceAreNoSecondSet(t *testing.T) {
	t.Parallel()
	s, db := withSetInJobs(t, migrate.Tasks)
	if _, err := db.Exec("create schema app; create table app.outbox_events (id int); create table app.outbox_tasks (id int)"); err != nil {
		t.Fatal(err)
	}
	s.CreateTables = true
	s.FileText = `{sources: [{name: main}, {name: jobs, postgres: {dsn: {env: OUTRIDER_DB}, schema: jobs}}],
		workers: [{name: tasks, source: main}, {name: jobs, source: jobs, types: [{name: Other}]}]}`
	if output := runUntil(t, s, "ready "); strings.Contains(output, secondSet) {
		t.Error(output)
	}
}

func TestSchemaOptionNamesTheMySQLDatabase(t *testing.T) {
	t.Parallel()
	for _, server := range testkit.Variants(t, testdb.EnvMySQL, testdb.EnvMariaDB) {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			s, jobs := nodeApplication(Options{}), testdb.New(t, server)
			s.Mode, s.DSN, s.Schema, s.CreateTables = modeRun, testdb.New(t, server), testdb.DatabaseName(t, jobs), true
			runUntil(t, s, "ready ")

			// The databases of other tests can take the place of jobs in the message.
			s.Schema, s.CreateTables = "", false
			runUntil(t, s, "failed the database "+testdb.DatabaseName(t, s.DSN)+" lacks tables that Outrider needs, but such tables exist in ")
			s.DSN = jobs
			runUntil(t, s, "ready ")
		})
	}
}
