package config

import (
	"errors"
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config/dburl"
	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/route"
)

// defaults is a block with nothing given. It does not look for what is needed.
func defaults[T any]() T {
	var v T
	setDefaults(reflect.ValueOf(&v).Elem())
	return v
}

func setDefaults(block reflect.Value) {
	d := &decoder{dir: ".", at: map[string]position{}}
	d.structure(&node{kind: null}, block, "")
}

// databaseForms is the hint for an invalid --db URL.
const databaseForms = "use postgres://user@host:5432/database, mysql://user@host:3306/database or sqlite:path/to/file.db"

// targetForms returns the hint for an invalid --to URL.
func targetForms() string {
	var forms []string
	for _, b := range new(Destination).sinkBlocks() {
		if form := b.allocate().traits().urlForm; form != "" {
			forms = append(forms, form)
		}
	}
	return "use " + strings.Join(forms, ", ") + "; the target can be a template, such as {aggregate_type}-events"
}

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
	c.webhooks = redact.WebhookReplacer(to)
	if to == "" {
		return &c, nil
	}
	d := defaults[Destination]()
	if err := d.setURL(to); err != nil {
		return nil, err
	}
	d.Name, d.Source, d.From = Dev, s.Name, "earliest"
	c.Destinations = []Destination{d}
	c.secrets = append(c.secrets, d.Sink().traits().password)
	for _, p := range c.check(nil) {
		return nil, outrider.WithHint(fmt.Errorf("%s: %s", p.Path, c.Redact(p.Message)), targetForms())
	}
	return &c, nil
}

func adhocSource(db string) (Source, error) {
	s := Source{Name: "db"}
	scheme, rest, _ := strings.Cut(db, ":")
	switch lower := strings.ToLower(scheme); {
	case lower != scheme && slices.Contains([]string{"postgres", "postgresql", "mysql", "mariadb", "sqlite"}, lower):
		return adhocSource(lower + ":" + rest)
	case scheme == "postgres", scheme == "postgresql", dburl.IsPostgresKeywords(db):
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

// sinkURL is a --to URL. It is not a url.URL, because a template has characters that no URL has.
type sinkURL struct {
	rest        string // after the scheme and //
	hosts, path string // rest, cut at the first /
	query       string // after the ?, which path then omits; only with sinkTraits.hasQuery
}

// setURL gives d the sink and the target of a --to URL.
func (d *Destination) setURL(to string) error {
	to = expandAWSTarget(to)
	scheme, rest, ok := strings.Cut(to, ":")
	i := slices.IndexFunc(new(Destination).sinkBlocks(), func(b sinkBlock) bool { return slices.Contains(b.allocate().traits().schemes, scheme) })
	if !ok || i < 0 {
		return outrider.WithHint(fmt.Errorf("the destination URL %q has a missing or unsupported scheme", RedactDSN(to)), targetForms())
	}
	block := d.sinkBlocks()[i].allocate()
	setDefaults(reflect.ValueOf(block).Elem())
	u := sinkURL{rest: strings.TrimPrefix(rest, "//")}
	u.hosts, u.path, _ = strings.Cut(u.rest, "/")
	if block.traits().hasQuery {
		u.path, u.query, _ = strings.Cut(u.path, "?")
	}
	target := u.path
	if block.traits().targetIsURL {
		target = to
	}
	switch {
	case block.traits().optionalTarget:
		return block.applyURL(u)
	case slashInPassword.MatchString(rest):
		return outrider.WithHint(fmt.Errorf("the destination %q is not a valid URL", RedactDSN(to)),
			"percent-encode special characters in the password (/ is %2F)")
	case u.hosts == "" || target == "":
		return outrider.WithHint(fmt.Errorf("the destination URL %q needs a host and a target", RedactDSN(to)), targetForms())
	}
	t, err := route.ParseTemplate(target)
	if err != nil {
		return err
	}
	d.To = &t
	return block.applyURL(u)
}

// servers returns the hosts, each after prefix, and the credentials that precede them.
func (u sinkURL) servers(prefix string) (list []string, user string, password Secret, err error) {
	at := strings.LastIndexByte(u.hosts, '@')
	if at >= 0 {
		login, err := url.Parse("x://" + u.hosts[:at] + "@h")
		if err != nil {
			return nil, "", password, outrider.WithHint(errors.New("cannot parse the credentials in the destination URL; percent-encode special characters"), targetForms())
		}
		text, _ := login.User.Password()
		user, password = login.User.Username(), NewSecret(text)
	}
	for host := range strings.SplitSeq(u.hosts[at+1:], ",") {
		list = append(list, prefix+host)
	}
	return list, user, password, nil
}

// SourceNames are the names of the sources, in the file's order.
func (c *Config) SourceNames() []string {
	var names []string
	for _, s := range c.Sources {
		names = append(names, s.Name)
	}
	return names
}
