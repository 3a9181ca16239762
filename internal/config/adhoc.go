package config

import (
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/dburl"
	"github.com/outrider-dev/outrider/route"
)

// defaults is a block with nothing given. It does not look for what is needed.
func defaults[T any]() T {
	var v T
	d := &decoder{dir: ".", at: map[string]position{}}
	d.structure(&node{kind: null}, reflect.ValueOf(&v).Elem(), "")
	return v
}

// The forms of the command line, as errors show them.
const (
	databaseForms = "use postgres://user@host:5432/database, mysql://user@host:3306/database or sqlite:path/to/file.db"
	targetForms   = "use kafka://host:9092/topic, amqp://host:5672/exchange/routing-key, nats://host:4222/subject, redis://host:6379/stream, https://host/path, log: (standard output) or log:FILE; the target can be a template, such as {aggregate_type}-events"
)

// Dev is the name of the destination of Adhoc.
const Dev = "dev"

// Adhoc is a configuration without a file: one database, and one destination
// that starts from the earliest event. to == "" means none, for commands that
// only look at the database.
func Adhoc(db, to string) (*Config, error) {
	c := defaults[Config]()
	c.Listen = Off
	native := dburl.Translate(db, dburl.Options{})
	s, err := adhocSource(native)
	if err != nil {
		return nil, err
	}
	c.Sources = []Source{s}
	// The DSN itself may be shown without its password.
	for _, secret := range dsnSecrets(native)[1:] {
		c.secrets = append(c.secrets, NewSecret(secret))
	}
	c.maskURLs(db, native, to)
	if to == "" {
		return &c, nil
	}
	d, err := adhocDestination(to)
	if err != nil {
		return nil, err
	}
	d.Source, d.From = s.Name, "earliest"
	c.Destinations = []Destination{d}
	switch {
	case d.NATS != nil:
		c.secrets = append(c.secrets, d.NATS.Password)
	case d.RabbitMQ != nil:
		c.secrets = append(c.secrets, d.RabbitMQ.Password)
	case d.Redis != nil:
		c.secrets = append(c.secrets, d.Redis.Password)
	}
	for _, p := range c.check(nil) {
		return nil, outrider.WithHint(fmt.Errorf("%s: %s", p.Path, c.Redact(p.Message)), targetForms)
	}
	return &c, nil
}

func adhocSource(db string) (Source, error) {
	s := Source{Name: "db"}
	scheme, rest, _ := strings.Cut(db, ":")
	switch lower := strings.ToLower(scheme); {
	case lower != scheme && contains([]string{"postgres", "postgresql", "mysql", "mariadb", "sqlite"}, lower):
		return adhocSource(lower + ":" + rest)
	case scheme == "postgres", scheme == "postgresql", strings.Contains(db, "dbname="), strings.HasPrefix(db, "host="):
		pg := defaults[Postgres]()
		pg.DSN = NewSecret(db)
		s.Postgres = &pg
	case mysqlForm.MatchString(db):
		my := defaults[MySQL]()
		my.DSN = NewSecret(db)
		s.MySQL = &my
	case scheme == "mysql", scheme == "mariadb":
		return s, outrider.WithHint(fmt.Errorf("the database URL %q needs a host and a database name", RedactDSN(db)), databaseForms)
	case scheme == "sqlite" && strings.TrimPrefix(rest, "//") == "":
		return s, outrider.WithHint(fmt.Errorf("the database URL %q has no file path", db), databaseForms)
	case scheme == "sqlite" && strings.HasSuffix(rest, inMemory):
		return s, outrider.WithHint(fmt.Errorf("the database %q %s", db, noMemory), databaseForms)
	case scheme == "sqlite":
		lite := defaults[SQLite]()
		// sqlite:///a/b as URLs have it, sqlite:a/b as people write it.
		lite.Path = Path(strings.TrimPrefix(rest, "//"))
		s.SQLite = &lite
	default:
		return s, outrider.WithHint(fmt.Errorf("the database URL %q has a missing or unsupported scheme", RedactDSN(db)), databaseForms)
	}
	return s, nil
}

// slashInPassword matches //user:pass/word@host, where "pass" would be reported as a bad port.
var slashInPassword = regexp.MustCompile(`^//[^/@:\[]*:\d*[^\d/@,{][^/@]*/.*@`)

func adhocDestination(to string) (Destination, error) {
	d := defaults[Destination]()
	d.Name = Dev
	scheme, rest, ok := strings.Cut(to, ":")
	if !ok || !contains([]string{"log", "kafka", "amqp", "nats", "redis", "http", "https"}, scheme) {
		return d, outrider.WithHint(fmt.Errorf("the destination URL %q has a missing or unsupported scheme", RedactDSN(to)), targetForms)
	}
	if scheme == "log" {
		l := LogSink{File: Path(strings.TrimPrefix(rest, "//"))}
		d.Log = &l
		return d, nil
	}
	// Not url.Parse: a template has characters that no URL has.
	hosts, place, _ := strings.Cut(strings.TrimPrefix(rest, "//"), "/")
	if slashInPassword.MatchString(rest) {
		return d, outrider.WithHint(fmt.Errorf("the destination %q is not a valid URL", RedactDSN(to)),
			"percent-encode special characters in the password (/ is %2F)")
	}
	if scheme == "http" || scheme == "https" {
		h := defaults[HTTP]()
		// It is the caller's own machine, and his own word.
		h.Allow = []string{"127.0.0.0/8", "::1/128"}
		d.HTTP, place = &h, to
	}
	if hosts == "" || place == "" {
		return d, outrider.WithHint(fmt.Errorf("the destination URL %q needs a host and a target", RedactDSN(to)), targetForms)
	}
	t, err := route.ParseTemplate(place)
	if err != nil {
		return d, err
	}
	d.To = &t
	if scheme == "kafka" {
		k := defaults[Kafka]()
		k.Brokers = strings.Split(hosts, ",")
		d.Kafka = &k
		return d, nil
	}
	list, user, password, err := cutLogin(hosts)
	if err != nil {
		return d, err
	}
	urls := func() (out []string) {
		for _, h := range list {
			out = append(out, scheme+"://"+h)
		}
		return out
	}
	switch scheme {
	case "amqp":
		r := defaults[RabbitMQ]()
		r.URLs, r.User, r.Password = urls(), user, password
		d.RabbitMQ = &r
	case "nats":
		n := defaults[NATS]()
		n.URLs, n.User, n.Password = urls(), user, password
		d.NATS = &n
	case "redis":
		r := defaults[Redis]()
		r.Addresses, r.User, r.Password = list, user, password
		d.Redis = &r
	}
	return d, nil
}

// cutLogin takes user:password@ off the addresses.
func cutLogin(hosts string) (list []string, user string, password Secret, err error) {
	if at := strings.LastIndexByte(hosts, '@'); at >= 0 {
		login, rest := hosts[:at], hosts[at+1:]
		u, err := url.Parse("x://" + login + "@h")
		if err != nil {
			return nil, "", password, outrider.WithHint(fmt.Errorf("cannot parse the credentials in the destination URL; percent-encode special characters"), targetForms)
		}
		text, _ := u.User.Password()
		user, password, hosts = u.User.Username(), NewSecret(text), rest
	}
	return strings.Split(hosts, ","), user, password, nil
}

// SourceNames are the names of the sources, in the file's order.
func (c *Config) SourceNames() []string {
	var names []string
	for _, s := range c.Sources {
		names = append(names, s.Name)
	}
	return names
}

// Nearest is the name closest to a mistyped one, or "".
func Nearest(s string, names []string) string { return nearest(s, names) }
