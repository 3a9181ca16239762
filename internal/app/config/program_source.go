package config

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config/dburl"
	"github.com/outrider-dev/outrider/internal/taskkit/typed"
	"github.com/outrider-dev/outrider/rowstore"
)

// ProgramSource is the only source. The file can have its other settings, but no address.
type ProgramSource struct {
	URL, Schema               string
	Table                     *rowstore.Table
	Retention, InboxRetention time.Duration
}

const onlySource = "sources[0]"

func (m merger) source(p ProgramSource, hasEvents, hasTasks bool) {
	hasAddress := m.given(onlySource+".postgres.dsn") || m.given(onlySource+".mysql.dsn") || m.given(onlySource+".sqlite.path")
	if hasAddress || len(m.c.Sources) > 1 {
		m.fail("sources", errors.New("cannot be combined with Database of the Go program, except for one source without dsn or path"))
		return
	}
	for _, path := range []string{"sources", onlySource + ".name", onlySource + ".postgres.dsn", onlySource + ".mysql.dsn", onlySource + ".sqlite.path"} {
		m.supply(path)
	}
	var s Source
	if len(m.c.Sources) == 1 {
		s = m.c.Sources[0]
	}
	m.d.programURLs = append(m.d.programURLs, p.URL)
	url, zone, err := dburl.FromGoMySQL(p.URL)
	if err != nil {
		m.fail("sources", err)
		return
	}
	if err := m.address(&s, url); err != nil {
		m.fail("sources", err)
		return
	}
	m.schema(&s, p.Schema)
	m.table(&s, p.Table, zone)
	m.retention(&s, p, hasEvents, hasTasks)
	m.c.Sources = []Source{s}
}

// exclusive reports a key of the source that the file sets although the program has a field for it.
func (m merger) exclusive(key, field string) {
	if path := join(onlySource, key); m.given(path) {
		m.conflict(path, field)
	}
}

func (m merger) address(s *Source, url string) error {
	native := dburl.Translate(url, dburl.Options{SeparateTLS: s.MySQL != nil && s.MySQL.TLS != nil})
	m.d.programURLs = append(m.d.programURLs, native)
	for _, secret := range dsnSecrets(native)[1:] {
		m.d.secrets = append(m.d.secrets, NewSecret(secret))
	}
	given, err := adhocSource(native)
	s.Name = cmp.Or(s.Name, given.Name)
	switch {
	case err != nil:
		return err
	case s.Postgres == nil && s.MySQL == nil && s.SQLite == nil:
		s.Postgres, s.MySQL, s.SQLite = given.Postgres, given.MySQL, given.SQLite
	case s.Dialect() != given.Dialect():
		return fmt.Errorf("has a %s block, but Database of the Go program is a %s database", s.Dialect(), given.Dialect())
	case given.Postgres != nil:
		s.Postgres.DSN = given.Postgres.DSN
	case given.MySQL != nil:
		s.MySQL.DSN = given.MySQL.DSN
	default:
		s.SQLite.Path = given.SQLite.Path
	}
	return nil
}

func (m merger) schema(s *Source, schema string) {
	switch {
	case schema == "":
	case s.Postgres == nil:
		m.fail("sources", outrider.WithHint(errors.New("the field Schema requires PostgreSQL"), insteadOfSchema(s.Dialect())))
	default:
		m.exclusive("postgres.schema", "Schema")
		s.Postgres.Schema = schema
	}
}

// table sets the program's mapping, if it has one. zone is the time zone that its DSN names.
func (m merger) table(s *Source, t *rowstore.Table, zone string) {
	hasZone := m.given(onlySource + ".table.zone")
	if t != nil {
		m.exclusive("table", "Table")
		hasZone = t.Zone != ""
		s.Table = new(typed.Merge(defaults[rowstore.Table](), *t))
		if t.Status != nil {
			s.Table.Status = new(typed.Merge(defaults[rowstore.Status](), *t.Status))
		}
	}
	if zone != "" && s.Table != nil && !hasZone && s.Table.TimestampZone == nil {
		m.fail(onlySource+".table", fmt.Errorf("needs a time zone, because Database names %s; %s", zone, dburl.ZoneAdvice))
	}
}

func (m merger) retention(s *Source, p ProgramSource, hasEvents, hasTasks bool) {
	if p.Retention == 0 && p.InboxRetention == 0 {
		return
	}
	s.Retention = cmp.Or(s.Retention, new(defaults[Retention]()))
	r := s.Retention
	if p.InboxRetention > 0 {
		m.exclusive("retention.inbox", "InboxRetention")
		r.Inbox = p.InboxRetention
	}
	if p.Retention > 0 && hasEvents {
		m.exclusive("retention.published", "Retention")
		m.exclusive("retention.discarded", "Retention")
		r.Published, r.Discarded = p.Retention, p.Retention
	}
	if p.Retention > 0 && hasTasks {
		m.exclusive("retention.tasks", "Retention")
		r.Tasks = &TaskRetention{Done: p.Retention, Discarded: p.Retention}
	}
}
