package config

import (
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/outrider-dev/outrider/route"
)

var nameForm = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,62}$`)

// report collects the problems of a configuration.
type report struct {
	*Config
	problems []Problem
	// broken lists the paths of invalid values. Checks skip them, so that one mistake is reported once.
	broken []string
}

// checker validates the relationships between the fields of a decoded file.
type checker struct{ *report }

// check compares what was read, but for what has problems already.
func (c *Config) check(known []Problem) []Problem {
	k := &checker{&report{Config: c}}
	for _, p := range known {
		k.broken = append(k.broken, p.Path)
	}
	k.listen()
	k.admin()
	k.relay()
	k.sources()
	k.destinations()
	k.captures()
	k.layouts()
	k.schemas()
	k.monitoring()
	return k.problems
}

// bad records a problem at the line of path, or of its nearest ancestor in the file.
func (r *report) bad(path, format string, args ...any) {
	r.problems = append(r.problems, r.problemAt(path, fmt.Sprintf(format, args...)))
}

func (c *Config) problemAt(path, message string) Problem {
	if c.noLines {
		return Problem{Path: path, Message: message}
	}
	at, ok := c.at[path]
	for p := path; !ok && p != ""; {
		p = p[:max(0, strings.LastIndexAny(p, ".["))]
		at, ok = c.at[p]
	}
	return Problem{Line: max(1, at.line), Column: at.column, Path: path, Message: message}
}

// sound reports whether the blocks or values at paths were decoded without problems.
func (r *report) sound(paths ...string) bool {
	for _, p := range paths {
		for _, b := range r.broken {
			if within(b, p) || within(p, b) {
				return false
			}
		}
	}
	return true
}

// within reports whether a path is that of a block or of something in it.
func within(path, block string) bool {
	rest, ok := strings.CutPrefix(path, block)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}

// keysSound reports whether the given keys of a block are valid and the block has no
// unknown key. A misspelled key must not also be reported as missing.
func (r *report) keysSound(path string, block any, keys ...string) bool {
	known := keysOf(reflect.TypeOf(block))
	for _, b := range r.broken {
		key, ok := strings.CutPrefix(b, path+".")
		switch {
		case within(path, b):
			return false
		case !ok || strings.ContainsAny(key, ".["):
		case slices.Contains(keys, key) || !slices.Contains(known, key):
			return false
		}
	}
	return true
}

// Off is what listen is when there is to be no endpoint.
const Off = "off"

func (k *checker) listen() {
	if k.Listen == Off || !k.sound("listen", "allow_remote") {
		return
	}
	host, p, err := net.SplitHostPort(k.Listen)
	if err != nil {
		k.bad("listen", "is %q; expected host:port, or off", k.Listen)
		return
	}
	if wrong := port(p); wrong != "" {
		k.bad("listen", "%s, or 0 for any free port", wrong)
	}
	if !k.AllowRemote && !isLoopback(host) {
		k.bad("listen", "%s is not a loopback address, and the endpoint has no authentication; listen on 127.0.0.1, or restrict access with a firewall or proxy and set allow_remote: true", k.Listen)
	}
}

func isLoopback(host string) bool {
	if host == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback()
}

func (k *checker) relay() {
	r := k.Relay
	if !k.sound("relay") {
		return
	}
	if r.Grace > r.LeaseTTL {
		k.bad("relay.grace", "is %v; must not exceed lease_ttl (%v)", r.Grace, r.LeaseTTL)
	}
	if r.MaxBytesInFlight < r.MaxBytes {
		k.bad("relay.max_bytes_in_flight", "is %v; must be at least max_bytes (%v)", r.MaxBytesInFlight, r.MaxBytes)
	}
	if r.MaxRecordsInFlight < r.MaxRecords {
		k.bad("relay.max_records_in_flight", "is %d; must be at least max_records (%d)", r.MaxRecordsInFlight, r.MaxRecords)
	}
	if r.PollMax < r.PollMin {
		k.bad("relay.poll_max", "is %v; must be at least poll_min (%v)", r.PollMax, r.PollMin)
	}
}

func (k *checker) name(path, name string, seen map[string]bool) {
	switch {
	case !k.sound(path):
		return
	case !nameForm.MatchString(name):
		k.bad(path, "%v", CheckName(name))
	case seen[name]:
		k.bad(path, "%q is used twice; names must be unique", name)
	}
	seen[name] = true
}

func (k *checker) sources() {
	seen := map[string]bool{}
	for i, s := range k.Sources {
		path := fmt.Sprintf("sources[%d]", i)
		k.name(path+".name", s.Name, seen)
		k.oneOf(path, s, kinds{{"postgres", s.Postgres != nil}, {"mysql", s.MySQL != nil}, {"sqlite", s.SQLite != nil}})
		if s.SQLite != nil && s.SQLite.Path == "" && k.sound(path+".sqlite") {
			k.bad(path+".sqlite.path", "is empty")
		}
		if s.SQLite != nil && k.sound(path+".sqlite") {
			k.sqlitePath(path+".sqlite.path", string(s.SQLite.Path))
		}
		if s.Postgres != nil && k.sound(path+".postgres.dsn") {
			k.dsn(path+".postgres.dsn", s.Postgres.DSN.Reveal())
		}
		k.postgresSchema(path+".postgres.schema", s.PostgresSchema())
		if s.MySQL != nil && k.sound(path+".mysql.dsn") && !mysqlForm.MatchString(s.MySQL.DSN.Reveal()) {
			k.bad(path+".mysql.dsn", "is not a valid MySQL URL; %s", wantMySQL)
		}
		if s.MySQL != nil {
			k.tls(path+".mysql.tls", s.MySQL.TLS)
		}
		k.awsLogin(fmt.Sprintf("%s.%s.aws", path, s.Dialect()), s.RDSLogin())
		k.retention(path+".retention", s.Retention)
		k.operations(path+".operations", s.Operations)
	}
}

// kinds are blocks of which there has to be exactly one.
type kinds []struct {
	name  string
	given bool
}

func (k *checker) oneOf(path string, block any, blocks kinds) {
	var names, given []string
	for _, b := range blocks {
		names = append(names, b.name)
		if b.given {
			given = append(given, b.name)
		}
	}
	if !k.keysSound(path, block, names...) {
		return
	}
	switch len(given) {
	case 1:
	case 0:
		k.bad(path, "requires one of these keys: %s", strings.Join(names, ", "))
	default:
		k.bad(path, "has %s; keep only one of them", strings.Join(given, " and "))
	}
}

func (k *checker) destinations() {
	seen := map[string]bool{}
	used := map[string]bool{}
	for i := range k.Destinations {
		d := &k.Destinations[i]
		path := fmt.Sprintf("destinations[%d]", i)
		k.name(path+".name", d.Name, seen)
		k.source(path+".source", d)
		used[d.Source] = true
		blocks, keys := kinds{}, []string{}
		for _, b := range d.sinkBlocks() {
			blocks, keys = append(blocks, kinds{{b.key, !b.field.IsNil()}}...), append(keys, b.key)
		}
		k.oneOf(path, *d, blocks)
		k.routes(path, d, keys)
		k.retry(path, d)
		k.cloudEvents(path, d)
		for _, b := range d.givenSinks() {
			b.check(k, path+"."+b.key, d)
		}
	}
	k.workers(seen)
	k.sourceUses(used)
}

func (k *checker) source(path string, d *Destination) {
	names := k.SourceNames()
	switch {
	case !k.sound("sources", path):
	case d.Source == "" && len(names) == 1:
		d.Source = names[0]
	case d.Source == "":
		k.bad(path, "is required with several sources; use one of: %s", strings.Join(names, ", "))
	case !slices.Contains(names, d.Source):
		hint := "configured sources: " + strings.Join(names, ", ")
		if near := Nearest(d.Source, names); near != "" {
			hint = fmt.Sprintf("did you mean %q?", near)
		}
		k.bad(path, "unknown source %q; %s", d.Source, hint)
	}
}

func (k *checker) routes(path string, d *Destination, sinkKeys []string) {
	sinks := d.givenSinks()
	switch {
	case !k.keysSound(path, *d, append(sinkKeys, "to", "routes")...):
	case d.To != nil && len(d.Routes) > 0:
		k.bad(path+".to", "cannot be combined with routes; remove one of them")
	case d.To == nil && len(d.Routes) == 0 && !slices.ContainsFunc(sinks, func(b sinkBlock) bool { return b.traits().optionalTarget }):
		k.bad(path, "has no target; set the key \"to\" or \"routes\"")
	default:
		if i := slices.IndexFunc(sinks, func(b sinkBlock) bool { return b.traits().targetProblem != nil }); i >= 0 {
			k.targets(path, d, sinks[i].traits().targetProblem)
		}
	}
}

// targets checks the literal parts of a destination's templates.
func (k *checker) targets(path string, d *Destination, problem func(route.Template) string) {
	check := func(at string, t *route.Template) {
		if t != nil && k.sound(at) && problem(*t) != "" {
			k.bad(at, "invalid target %q: %s", RedactDSN(t.String()), problem(*t))
		}
	}
	check(path+".to", d.To)
	check(path+".dead_letter", d.DeadLetter)
	for i, r := range d.Routes {
		check(fmt.Sprintf("%s.routes[%d].to", path, i), &r.To)
	}
}

func (k *checker) retry(path string, d *Destination) {
	k.delays(path+".retry", d.Retry.Base, d.Retry.Cap)
	for i, r := range d.Retries {
		k.delays(fmt.Sprintf("%s.retries[%d].retry", path, i), r.Retry.Base, r.Retry.Cap)
	}
	k.delays(path+".breaker", d.Breaker.Base, d.Breaker.Cap)
	for i, r := range d.Breakers {
		k.delays(fmt.Sprintf("%s.breakers[%d].breaker", path, i), r.Breaker.Base, r.Breaker.Cap)
	}
}

func (k *checker) delays(path string, base, limit time.Duration) {
	if limit < base && k.sound(path) {
		k.bad(path+".cap", "is %v; must be at least base (%v)", limit, base)
	}
}

// addresses looks at a list of host:port.
func (k *checker) addresses(path string, list []string, login string) {
	for i, b := range list {
		at := fmt.Sprintf("%s[%d]", path, i)
		if !k.sound(at) {
			continue
		}
		host, p, err := net.SplitHostPort(b)
		switch {
		case strings.Contains(b, "@"):
			k.bad(at, "must not contain credentials; %s", login)
		case err != nil || host == "" || p == "":
			k.bad(at, "is %q; expected host:port", b)
		case port(p) != "":
			k.bad(at, "%s", port(p))
		}
	}
}

// urls looks at a list of URLs with one of two schemes.
func (k *checker) urls(path string, list []string, scheme, secure, example, login string) {
	for i, s := range list {
		at := fmt.Sprintf("%s[%d]", path, i)
		u, err := url.Parse(s)
		switch {
		case err != nil || u.Host == "":
			k.bad(at, "is not a valid URL; expected %s", example)
		case u.User != nil:
			k.bad(at, "must not contain credentials; use the keys %s", login)
		case u.Scheme != scheme && u.Scheme != secure:
			k.bad(at, "is %q; expected %s:// or %s://", s, scheme, secure)
		case portOf(u) != "":
			k.bad(at, "%s", portOf(u))
		}
	}
}

func (k *checker) login(path, user string, password Secret) {
	if (user == "") != password.IsZero() {
		k.bad(path, "user and password must be set together")
	}
}

func (k *checker) tls(path string, t *TLS) {
	if t != nil && k.sound(path) && (t.CertFile == "") != (t.KeyFile == "") {
		k.bad(path, "cert_file and key_file must be set together")
	}
}

// CheckName returns an error unless name is valid for a source, destination or worker. The error continues a sentence about the name.
func CheckName(name string) error {
	const shown = 70
	if nameForm.MatchString(name) {
		return nil
	}
	quoted := fmt.Sprintf("%.*q", shown, name)
	if utf8.RuneCountInString(name) > shown {
		quoted += "..."
	}
	return fmt.Errorf("is %s; expected up to 63 lowercase letters, digits, - and _, starting with a letter or digit", quoted)
}
