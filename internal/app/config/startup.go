package config

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/rowstore"
)

// Purpose is what a command is about to do with a configuration. It decides whether a file that
// is missing on this host is an error or a warning.
type Purpose int

// The purposes.
const (
	// ToValidate requires all files.
	ToValidate Purpose = iota
	// ToRun tolerates one of several databases that cannot be opened: the relay retries it, and serves the others.
	ToRun
	// ToMigrate tolerates missing files, because migrations often run on another host than relays.
	ToMigrate
)

// Drivers apply the validation of the packages that the daemon links. Only SQL and HasStreamLayout connect.
type Drivers struct {
	SQL         func(Source) error
	DSN         func(Source) error
	Archive     func(Source) error
	Destination func(Destination) error
	Worker      func(Worker) error
	// HasStreamLayout reports whether a MySQL outbox is known to be converted.
	HasStreamLayout func(Source) bool
}

// Check finds what would prevent a relay from starting, and settings that are probably mistakes.
// The error is an *Error. Check is separate from Load, so that an operator can still inspect and
// repair an outbox with a file that a relay refuses. It creates nothing, and connects only to check
// a mapping that has SQL, or a setting that depends on the layout of a MySQL outbox.
func (c *Config) Check(d Drivers, p Purpose) ([]Warning, error) {
	if c.file == "" { // Adhoc has already checked its arguments
		return nil, nil
	}
	k := startupChecker{&report{Config: c}, &advisor{Config: c, hasStreamLayout: d.HasStreamLayout}}
	host := hostChecker(k)
	host.run(p != ToValidate && len(c.fileSources()) > 1, func() { host.databaseFiles(d.DSN) })
	host.run(p == ToMigrate, host.relayFiles)
	k.ports()
	for i, s := range c.fileSources() {
		path := fmt.Sprintf("sources[%d]", i)
		k.furtherDestinations(path, s)
		k.mapping(path+".table", s)
		k.mappingSQL(path, s, d.SQL)
		k.sharedTable(path, s, c.Sources[:i])
		if s.Retention != nil && s.Retention.Archive != nil {
			k.driverError(path+".retention.archive", d.Archive(s))
		}
	}
	for i := range c.Destinations {
		k.fanOut(i)
		k.startingPoint(i)
		k.destinationDriver(fmt.Sprintf("destinations[%d]", i), c.Destinations[i], d.Destination)
	}
	for i, w := range c.Workers {
		w.HTTP.TLS = nil // relayFiles has checked it
		if w.HasEndpoint() {
			k.driverError(fmt.Sprintf("workers[%d].http", i), d.Worker(w))
		}
	}
	k.advice.advise()
	if p == ToValidate { // a worker logs these warnings itself
		k.advice.scheduleAdvice()
	}
	slices.SortStableFunc(k.advice.warnings, func(a, b Warning) int { return a.Line - b.Line })
	if len(k.problems) > 0 {
		return k.advice.warnings, c.invalid(k.problems)
	}
	return k.advice.warnings, nil
}

// startupChecker finds the settings that Load accepts but that prevent a relay from starting.
type startupChecker struct {
	*report
	advice *advisor
}

// ports refuses two endpoints that spell the same address differently.
func (k startupChecker) ports() {
	if k.Admin == nil || k.Listen == Off {
		return
	}
	split := func(address string) (host, port string) {
		host, port, _ = net.SplitHostPort(address) // Parse has checked it
		switch host {
		case "localhost":
			host = "127.0.0.1"
		case "0.0.0.0", "::":
			host = ""
		}
		return host, strings.TrimLeft(port, "0")
	}
	host, port := split(k.Listen)
	adminHost, adminPort := split(k.Admin.Listen)
	if port != "" && port == adminPort && (host == adminHost || host == "" || adminHost == "") {
		k.bad("admin.listen", "uses the same port as listen (%s); choose another port", k.Listen)
	}
}

// fanOut refuses each further destination of an adopted table that cannot have copies.
func (k startupChecker) fanOut(i int) {
	d := k.Destinations[i]
	s := k.sourceNamed(d.Source)
	first := slices.IndexFunc(k.Destinations, func(x Destination) bool { return x.Source == d.Source })
	if first == i || s.Table == nil || s.IsTasks() || s.CanHaveCopies() {
		return
	}
	k.bad(fmt.Sprintf("destinations[%d].name", i), "source %q already has the destination %q, and an adopted table on SQLite supports only one; "+
		"let the application write to the native outbox, which supports several", s.Name, k.Destinations[first].Name)
}

// sharedTable refuses a second source for a table that supports only one. It recognizes a database
// only by an identical DSN; the store refuses the remaining cases when the relay starts.
func (k startupChecker) sharedTable(path string, s Source, earlier []Source) {
	for _, other := range earlier {
		switch {
		case s.IsTasks() || other.IsTasks() || s.InboxOnly() || other.InboxOnly() || !s.SameDatabase(other):
		case s.Captured != nil && other.Captured != nil && s.Captured.Name != other.Captured.Name && s.PostgresSchema() == other.PostgresSchema():
			k.bad(path+".capture", "source %q already captures into the outbox of this database, which supports one captured table; "+
				"keep one, and let the relay poll the other table", other.Name)
		case s.IsMySQLOutbox() && other.IsMySQLOutbox() && !(s.NeedsStreamLayout() && other.NeedsStreamLayout()):
			k.bad(path+".name", "source %q reads the same outbox; remove one of the sources, and give its destinations to the other", other.Name)
		case s.Table != nil && s.TableName() == other.TableName():
			k.bad(path+".name", "source %q reads the same table, which supports only one source; remove one of the sources, and give its destinations to the other", other.Name)
		}
	}
}

// mapping checks what is wrong with a table block regardless of the table's columns.
func (k startupChecker) mapping(path string, s Source) {
	t := s.Captured
	if t == nil {
		if t = s.Table; t == nil {
			return
		}
		k.driverError(path, t.Validate(s.Dialect()))
	} else if z := t.TimestampZone; z != nil {
		_, err := sqldb.NewTimestampZone(s.Dialect(), z.Zone, z.Columns, []string{t.CreatedAt, t.AvailableAt})
		k.driverError(path, err)
	}
	k.onUpdateZone(path+".on_update_zone", t.OnUpdateZone)
	if t.Zone == "" || t.Zone == "UTC" || zoneOffset.MatchString(t.Zone) {
		return
	}
	const fix = "use UTC, an offset such as +09:00, or a name such as Asia/Seoul"
	switch _, err := time.LoadLocation(t.Zone); {
	case s.SQLite != nil:
		k.bad(path+".zone", "is %q, but SQLite has no named zones; use UTC or an offset such as +09:00", t.Zone)
	case err != nil && s.Captured != nil:
		k.bad(path+".zone", "is the unknown zone %q; %s", t.Zone, fix)
	case err != nil: // the server converts the times, and can know more names
		k.advice.warn(CodeConflict, path+".zone", fmt.Sprintf("%q is not an IANA time zone, so the relay starts only if the database knows it", t.Zone), fix)
	}
}

// mysqlZone matches the values of on_update_zone that need no time zone tables.
var mysqlZone = regexp.MustCompile(`(?i)^(server|system|utc|[+-](0?\d|1[0-4]):[0-5]\d)$`)

// onUpdateZone only warns, because the server can know more names.
func (k startupChecker) onUpdateZone(path, zone string) {
	if _, err := time.LoadLocation(zone); err != nil && !mysqlZone.MatchString(zone) {
		k.advice.warn(CodeConflict, path, fmt.Sprintf("%q is not an IANA time zone, so the relay starts only if the database knows it", zone),
			"use server, UTC, an offset such as +09:00, or a name such as Asia/Seoul")
	}
}

var zoneOffset = regexp.MustCompile(`^[+-]\d\d:\d\d$`)

// destinationDriver reports the error of a sink at the target or the block that causes it.
func (k startupChecker) destinationDriver(path string, d Destination, check func(Destination) error) {
	block, d := path+"."+d.SinkKey(), d.withoutTLS()
	if !k.sound(block) || check(d) == nil {
		return
	}
	targets := map[string]*route.Template{path + ".to": d.To, path + ".dead_letter": d.DeadLetter}
	for i, r := range d.Routes {
		targets[fmt.Sprintf("%s.routes[%d].to", path, i)] = &r.To
	}
	d.To, d.Routes, d.DeadLetter = nil, nil, nil
	if err := check(d); err != nil {
		k.driverError(block, err)
		return
	}
	for at, to := range targets {
		if d.To = to; to != nil {
			k.driverError(at, check(d))
		}
	}
}

var (
	driverPrefix = regexp.MustCompile(`^(\w+sink: )?(config: )?(\w+ has a rule with an invalid target: )?`)
	leadingField = regexp.MustCompile(`^([\w.\[\]]+)(: | )`)
	wordStart    = regexp.MustCompile(`([a-z])([A-Z])`)
)

// driverError reports err in the block at path. If it begins with the name of a field, such as
// InboxPrefix or status.failed, it is reported at the line of that key.
func (k startupChecker) driverError(path string, err error) {
	if err == nil {
		return
	}
	if mistake, ok := errors.AsType[*rowstore.SQLError](err); ok {
		path, err = join(path, mistake.Key), mistake.Err
	}
	message := driverPrefix.ReplaceAllString(err.Error(), "")
	if m := leadingField.FindStringSubmatch(message); m != nil {
		key := join(path, strings.ToLower(wordStart.ReplaceAllString(m[1], "${1}_$2")))
		if strings.HasPrefix(m[1], "on_delivery.") || strings.HasPrefix(m[1], "on_failure.") { // the name of a column follows
			key = join(path, m[1])
		}
		if _, given := k.at[key]; given && !strings.HasPrefix(message, m[0]+"and ") {
			path, message = key, message[len(m[0]):]
		}
	}
	if hint := outrider.Hint(err); hint != "" {
		message += "; " + hint
	}
	k.bad(path, "%s", message)
}

func (c *Config) sourceNamed(name string) *Source {
	return &c.Sources[slices.IndexFunc(c.Sources, func(s Source) bool { return s.Name == name })]
}

// TableName is the name of the mapped table. It is empty for the native outbox.
func (s *Source) TableName() string {
	if s.Table == nil {
		return ""
	}
	return s.Table.Name
}

// SameDatabase reports whether two sources have an identical DSN or path.
func (s *Source) SameDatabase(other Source) bool {
	switch {
	case s.Dialect() != other.Dialect():
		return false
	case s.SQLite != nil:
		return s.SQLite.Path == other.SQLite.Path
	case s.MySQL != nil:
		return s.MySQL.DSN.Reveal() == other.MySQL.DSN.Reveal()
	}
	return s.Postgres.DSN.Reveal() == other.Postgres.DSN.Reveal()
}
