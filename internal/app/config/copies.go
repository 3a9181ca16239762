package config

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
)

// CopiesSuffix ends the name of the source that serves the further destinations of an adopted table.
// The names in a file contain no dots.
const CopiesSuffix = ".copies"

// CopyRetention is how long finished copies are kept if the adopted table's source sets no period.
const CopyRetention = 24 * time.Hour

// Copies describes a source that Config.SplitDestinations has derived. It reads a separate
// outbox, to which a trigger copies the rows of an adopted table.
type Copies struct {
	// Origin is the source of the adopted table.
	Origin Source
	// Schema is the PostgreSQL schema or MySQL database of the outbox.
	Schema string
	// First is the destination that Origin serves, and Destinations are the others.
	First        Destination
	Destinations []Destination
}

// CanHaveCopies reports whether the source is an adopted table that can have further destinations.
func (s *Source) CanHaveCopies() bool { return s.Table != nil && !s.IsTasks() && s.SQLite == nil }

// SplitDestinations leaves each adopted table with one destination, and gives the others to a
// derived source. registered returns the destination that a table already serves, or "" to use the
// first in the file. A repeated call changes nothing.
func (c *Config) SplitDestinations(registered func(Source) string) {
	for i, s := range c.Sources {
		destinations := c.DestinationsOf(s.Name)
		if !s.CanHaveCopies() || len(destinations) < 2 {
			continue
		}
		first := cmp.Or(registered(s), destinations[0].Name)
		if !slices.ContainsFunc(destinations, func(d Destination) bool { return d.Name == first }) {
			c.Sources[i].missingDestination, first = first, destinations[0].Name // Check refuses the file
		}
		derived := s.CopySource()
		for j, d := range c.Destinations {
			switch {
			case d.Source != s.Name:
			case d.Name == first:
				derived.Copies.First = d
			default:
				c.moveDestination(&c.Destinations[j], &derived)
			}
		}
		c.Sources = append(c.Sources, derived)
	}
}

// moveDestination gives d to a derived source. The earliest start among its destinations decides which existing rows are copied.
func (c *Config) moveDestination(d *Destination, derived *Source) {
	if d.From != "now" {
		derived.CaptureOptions.Start = "snapshot"
	}
	d.Source = derived.Name
	derived.Copies.Destinations = append(derived.Copies.Destinations, *d)
}

// fileSources omits the derived sources, which follow the others and have the settings of their origins.
func (c *Config) fileSources() []Source {
	if i := slices.IndexFunc(c.Sources, func(s Source) bool { return s.Copies != nil }); i >= 0 {
		return c.Sources[:i]
	}
	return c.Sources
}

// CopiesOf returns the source that SplitDestinations has derived from another.
func (c *Config) CopiesOf(origin Source) (Source, bool) {
	i := slices.IndexFunc(c.Sources, func(s Source) bool { return s.Name == origin.Name+CopiesSuffix })
	if i < 0 || origin.IsTasks() {
		return Source{}, false
	}
	return c.Sources[i], true
}

// CopySource returns the source for the copies of an adopted table, without destinations.
func (s *Source) CopySource() Source {
	derived := Source{
		Name: s.Name + CopiesSuffix, Capture: "trigger", CaptureOptions: &CaptureOptions{Start: "now"}, Captured: s.Table,
		Schemas: s.Schemas, Operations: s.Operations, Retention: copyRetention(s.Retention), Copies: &Copies{Origin: *s}, Drivers: s.Drivers,
	}
	if s.MySQL != nil {
		derived.MySQL = new(*s.MySQL)
		derived.Copies.Schema = copySchema(s.MySQL.databaseName(), s.Table.Name)
		derived.MySQL.database, derived.MySQL.Layout = derived.Copies.Schema, "stream"
		return derived
	}
	derived.Postgres = new(*s.Postgres)
	derived.Copies.Schema = copySchema(cmp.Or(s.Postgres.Schema, "outrider"), strings.TrimPrefix(s.Table.Name, "public."))
	derived.Postgres.Schema, derived.Postgres.Doorbell = derived.Copies.Schema, false
	return derived
}

var unusualInName = regexp.MustCompile(`[^a-z0-9_]`)

// copySchema names the schema of a table's copies. Installations depend on the result, so it must not change.
func copySchema(prefix, table string) string {
	const maxStem = 47 // with a digest and the suffix, 63 bytes
	full := prefix + "_" + strings.TrimPrefix(table, prefix+".")
	stem := unusualInName.ReplaceAllString(strings.ToLower(full), "_")
	if stem != full || len(stem) > maxStem {
		digest := sha256.Sum256([]byte(full))
		stem = fmt.Sprintf("%.*s_%x", maxStem, stem, digest[:4])
	}
	return stem + "_copies"
}

// copyRetention applies the periods of an adopted table to its copies, and limits those that are unset.
func copyRetention(of *Retention) *Retention {
	r := Retention{Every: time.Hour, BatchSize: 1000, BusyPercent: 30, MaxLatency: 250 * time.Millisecond, MaxReplicationLag: 10 * time.Second, LeaseTTL: 30 * time.Second}
	if of != nil {
		r = *of
	}
	if r.Published == 0 && r.Discarded == 0 { // the table's events are not archived either
		r.Archive = nil
	}
	r.Tasks, r.Inbox = nil, 0
	r.Published, r.Discarded = cmp.Or(r.Published, CopyRetention), cmp.Or(r.Discarded, r.Published, CopyRetention)
	if r.Payloads >= min(r.Published, r.Discarded) { // deletion at that age also removes the payload
		r.Published, r.Discarded = max(r.Published, r.Payloads+time.Second), max(r.Discarded, r.Payloads+time.Second)
	}
	return &r
}

func (m *MySQL) databaseName() string {
	address, err := url.Parse(m.DSN.Reveal())
	if err != nil { // opening the source reports it
		return ""
	}
	return strings.TrimPrefix(address.Path, "/")
}

// withDatabase applies the database of a derived source to a DSN.
func (m *MySQL) withDatabase(dsn string) string {
	address, err := url.Parse(dsn)
	if err != nil || m.database == "" {
		return dsn
	}
	address.Path, address.RawPath = "/"+m.database, ""
	return address.String()
}

// furtherDestinations refuses the settings of an adopted table that its copies cannot follow.
func (k startupChecker) furtherDestinations(path string, s Source) {
	if _, split := k.CopiesOf(s); !split {
		return
	}
	if s.missingDestination != "" {
		k.bad(path+".table.name", "serves the destination %q, which maintains its delivery status, but the file does not have that destination; "+
			"restore it, or see docs/guides/routing.md to replace it", s.missingDestination)
	}
	if s.Table.ExpiresAt != "" {
		k.bad(path+".table.expires_at", "cannot be used with several destinations, because the copies that serve the further ones do not expire; "+
			"remove it, or keep one destination")
	}
}
