package config

import (
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/route"
)

var nameForm = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,62}$`)

// checker looks at what fields have to do with each other.
type checker struct {
	*Config
	problems []Problem
	warnings []Warning
	// broken are the paths of what could not be read: what is compared with
	// them would be found wrong for no reason of its own.
	broken []string
}

// check compares what was read, but for what has problems already.
func (c *Config) check(known []Problem) []Problem {
	k := &checker{Config: c}
	for _, p := range known {
		k.broken = append(k.broken, p.Path)
	}
	k.listen()
	k.admin()
	k.relay()
	k.sources()
	k.destinations()
	k.captures()
	k.schemas()
	k.startCapturedAtEarliest()
	k.monitoring()
	return k.problems
}

// bad notes a problem at the line of the path, or of the nearest one around it
// that is in the file.
func (k *checker) bad(path, format string, args ...any) {
	k.problems = append(k.problems, k.problemAt(path, fmt.Sprintf(format, args...)))
}

func (k *checker) problemAt(path, message string) Problem {
	at, ok := k.at[path]
	for p := path; !ok && p != ""; {
		p = p[:max(0, strings.LastIndexAny(p, ".["))]
		at, ok = k.at[p]
	}
	return Problem{Line: max(1, at.line), Column: at.column, Path: path, Message: message}
}

// sound reports whether all of some blocks or values could be read.
func (k *checker) sound(paths ...string) bool {
	for _, p := range paths {
		for _, b := range k.broken {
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

// keysSound reports whether some keys of a block are what they should be: one
// that is misspelt is not missing as well.
func (k *checker) keysSound(path string, block any, keys ...string) bool {
	known := keysOf(reflect.TypeOf(block))
	for _, b := range k.broken {
		key, ok := strings.CutPrefix(b, path+".")
		switch {
		case within(path, b):
			return false
		case !ok || strings.ContainsAny(key, ".["):
		case contains(keys, key) || !contains(known, key):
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
		k.bad(path, "is %q; expected up to 63 lowercase letters, digits, - and _, starting with a letter or digit", name)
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
		if s.MySQL != nil && k.sound(path+".mysql.dsn") && !mysqlForm.MatchString(s.MySQL.DSN.Reveal()) {
			k.bad(path+".mysql.dsn", "is not a valid MySQL URL; %s", wantMySQL)
		}
		if s.MySQL != nil {
			k.tls(path+".mysql.tls", s.MySQL.TLS)
		}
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
		k.oneOf(path, *d, kinds{{"kafka", d.Kafka != nil}, {"rabbitmq", d.RabbitMQ != nil}, {"nats", d.NATS != nil},
			{"redis", d.Redis != nil}, {"http", d.HTTP != nil}, {"log", d.Log != nil}})
		k.routes(path, d)
		k.retry(path, d)
		k.cloudEvents(path, d)
		if d.Kafka != nil {
			k.kafka(path+".kafka", d.Kafka)
			k.debezium(path+".kafka.debezium", d)
		}
		if d.RabbitMQ != nil {
			k.rabbitmq(path+".rabbitmq", d.RabbitMQ)
		}
		if d.NATS != nil {
			k.nats(path+".nats", d.NATS)
		}
		if d.Redis != nil {
			k.redis(path+".redis", d.Redis)
		}
		if d.HTTP != nil {
			k.http(path+".http", d.HTTP)
		}
	}
	k.workers(seen)
	k.sourceUses(used)
}

func (k *checker) source(path string, d *Destination) {
	var names []string
	for _, s := range k.Sources {
		names = append(names, s.Name)
	}
	switch {
	case !k.sound("sources", path):
	case d.Source == "" && len(names) == 1:
		d.Source = names[0]
	case d.Source == "":
		k.bad(path, "is required with several sources; use one of: %s", strings.Join(names, ", "))
	case !contains(names, d.Source):
		hint := "configured sources: " + strings.Join(names, ", ")
		if near := nearest(d.Source, names); near != "" {
			hint = fmt.Sprintf("did you mean %q?", near)
		}
		k.bad(path, "unknown source %q; %s", d.Source, hint)
	}
}

func (k *checker) routes(path string, d *Destination) {
	switch {
	case !k.keysSound(path, *d, "to", "routes", "kafka", "rabbitmq", "nats", "redis", "http", "log"):
	case d.To != nil && len(d.Routes) > 0:
		k.bad(path+".to", "cannot be combined with routes; remove one of them")
	case d.To == nil && len(d.Routes) == 0 && d.Log == nil:
		k.bad(path, "has no target; set the key \"to\" or \"routes\"")
	default:
		k.places(path, d)
	}
}

// places looks at what a template has of its own.
func (k *checker) places(path string, d *Destination) {
	wrong := func(route.Template) string { return "" }
	switch {
	case d.Kafka != nil:
		wrong = topic
	case d.RabbitMQ != nil:
		wrong = exchange
	case d.NATS != nil:
		wrong = subject
	case d.HTTP != nil:
		wrong = endpoint
	}
	if d.To != nil && k.sound(path+".to") && wrong(*d.To) != "" {
		k.bad(path+".to", "invalid target %q: %s", RedactDSN(d.To.String()), wrong(*d.To))
	}
	if t := d.DeadLetter; t != nil && k.sound(path+".dead_letter") && wrong(*t) != "" {
		k.bad(path+".dead_letter", "invalid target %q: %s", RedactDSN(t.String()), wrong(*t))
	}
	for i, r := range d.Routes {
		at := fmt.Sprintf("%s.routes[%d].to", path, i)
		if k.sound(at) && wrong(r.To) != "" {
			k.bad(at, "invalid target %q: %s", RedactDSN(r.To.String()), wrong(r.To))
		}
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

func (k *checker) kafka(path string, c *Kafka) {
	k.addresses(path+".brokers", c.Brokers, "set them under sasl in a configuration file")
	k.sasl(path+".sasl", c)
	k.topicCreation(path+".create_topics", c.CreateTopics)
	k.tls(path+".tls", c.TLS)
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

func (k *checker) rabbitmq(path string, c *RabbitMQ) {
	if !k.sound(path) {
		return
	}
	k.urls(path+".urls", c.URLs, "amqp", "amqps", "amqp://host:5672/vhost", "user and password")
	k.login(path, c.User, c.Password)
	k.tls(path+".tls", c.TLS)
	for i, u := range c.URLs {
		if c.TLS != nil && strings.HasPrefix(u, "amqp:") {
			k.bad(fmt.Sprintf("%s.urls[%d]", path, i), "uses unencrypted amqp:// although tls is set; use amqps://")
		}
	}
}

func (k *checker) login(path, user string, password Secret) {
	if (user == "") != password.IsZero() {
		k.bad(path, "user and password must be set together")
	}
}

func (k *checker) redis(path string, c *Redis) {
	if !k.sound(path) {
		return
	}
	k.addresses(path+".addresses", c.Addresses, "use the keys user and password")
	cluster := c.Cluster || len(c.Addresses) > 1 && c.Master == ""
	switch {
	case c.User != "" && c.Password.IsZero():
		k.bad(path+".user", "requires password")
	case c.SentinelUser != "" && c.SentinelPassword.IsZero():
		k.bad(path+".sentinel_user", "requires sentinel_password")
	case c.Cluster && c.Master != "":
		k.bad(path+".cluster", "cannot be combined with master; use either Redis Cluster or Sentinel")
	case cluster && c.Database != 0:
		k.bad(path+".database", "is %d; Redis Cluster supports only database 0", c.Database)
	case cluster && c.Replicas != 0:
		k.bad(path+".replicas", "is %d; waiting for replicas is not supported with Redis Cluster, so remove this key", c.Replicas)
	}
	k.tls(path+".tls", c.TLS)
}

func (k *checker) http(path string, c *HTTP) {
	for i, a := range c.Allow {
		if _, err := netip.ParsePrefix(a); err != nil && k.sound(fmt.Sprintf("%s.allow[%d]", path, i)) {
			k.bad(fmt.Sprintf("%s.allow[%d]", path, i), "is %q; expected a CIDR range such as 10.0.0.0/8, or 127.0.0.1/32 for one address", a)
		}
	}
	k.tls(path+".tls", c.TLS)
}

func (k *checker) nats(path string, c *NATS) {
	if !k.sound(path) {
		return
	}
	k.urls(path+".urls", c.URLs, "nats", "tls", "nats://host:4222", "user and password, token, nkey_file or creds_file")
	logins := 0
	for _, given := range []bool{c.User != "" || !c.Password.IsZero(), !c.Token.IsZero(), c.NKeyFile != "", c.CredsFile != ""} {
		if given {
			logins++
		}
	}
	if logins > 1 {
		k.bad(path, "has more than one authentication method; keep one of: user and password, token, nkey_file, creds_file")
	}
	k.login(path, c.User, c.Password)
	k.tls(path+".tls", c.TLS)
}

func (k *checker) tls(path string, t *TLS) {
	if t != nil && k.sound(path) && (t.CertFile == "") != (t.KeyFile == "") {
		k.bad(path, "cert_file and key_file must be set together")
	}
}
