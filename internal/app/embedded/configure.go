package embedded

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/config/dburl"
	"github.com/outrider-dev/outrider/secret"
)

const dsnVariable = "OUTRIDER_DB"

// maxProperties limits the properties, and the handlers. Adding one searches the earlier ones.
const maxProperties = 1000

// login provides the current DSN and certificates, which the parent changes when its own do.
type login struct {
	files          *certificateFiles
	schema         string // replaces the MySQL database
	omitSearchPath bool   // see probeSearchPath
	unused         bool   // no source is on the application's database; see withoutHandlers
	dsn            atomic.Pointer[string]
}

// renew is like set, but keeps the previous login while only one of a certificate and its key has been replaced.
func (l *login) renew(d Database) error {
	if d.TLS.Key != "" {
		if _, err := tls.X509KeyPair([]byte(d.TLS.Cert), []byte(d.TLS.Key)); err != nil {
			return fmt.Errorf("the previous client certificate stays in use: %w", err)
		}
	}
	return l.set(d)
}

func (l *login) set(d Database) error {
	if !strings.HasPrefix(d.URL, "jdbc:postgresql:") {
		d.Database = cmp.Or(l.schema, d.Database)
	}
	d.OmitSearchPath = l.omitSearchPath
	files, err := l.files.write("database", d.TLS)
	if err != nil {
		return err
	}
	dsn, err := d.DSN(files)
	if err != nil {
		return outrider.WithHint(fmt.Errorf("cannot use the application's data source: %w", err),
			"give Outrider its own connection with outrider.embedded.url, or set outrider.embedded.enabled=false")
	}
	l.dsn.Store(&dsn)
	return nil
}

// configurer completes the file with the settings. Properties override the file. The application's
// connections override both for the first source, and fill in what is missing elsewhere.
type configurer struct {
	Settings
	draft  *config.Draft
	files  *certificateFiles
	login  *login
	notice func(string) // logs what is omitted
	first  config.Block // the source on the application's database
}

func configure(s Settings, files *certificateFiles, l *login, notice func(string)) (*config.Draft, error) {
	if max(len(s.Properties), len(s.Listeners)) > maxProperties || s.Tasks != nil && len(s.Tasks.Handlers) > maxProperties {
		return nil, fmt.Errorf("the application has more than %d outrider.* properties, listeners or task handlers", maxProperties)
	}
	draft, err := config.NewDraft(cmp.Or(s.FileName, "outrider.yaml"), []byte(s.FileText))
	if err != nil {
		return nil, err
	}
	c := &configurer{Settings: s, draft: draft, files: files, login: l, notice: notice}
	for _, step := range []func() error{
		c.checkOptions, c.source, c.destinationOption, c.addListeners, c.destinationProperties, c.completeListeners,
		c.workers, c.otherProperties, c.retentionOption, c.destinations, c.inboxes,
	} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	c.limitConnections()
	c.setShutdownWait()
	draft.Default("listen", config.Off)
	if s.Console != "" {
		draft.From("outrider.embedded.console").Map("admin").Set("listen", s.Console)
	}
	if relay := draft.Map("relay"); !relay.Has("max_bytes") && !relay.Has("max_bytes_in_flight") { // the child shares the application's memory
		relay.Set("max_bytes", "2MiB")
		relay.Set("max_bytes_in_flight", "8MiB")
	}
	if s.Mode == modeTest {
		c.adaptToTest()
	}
	return draft, nil
}

func isAdopted(source config.Block) bool { return source.Has("table") && !source.Has("capture") }

func (c *configurer) source() error {
	if len(c.draft.Items("sources")) == 0 {
		c.draft.Item("sources", "main")
	}
	c.first = c.draft.Items("sources")[0]
	if c.DSN != "" {
		c.login.dsn.Store(new(withMySQLDatabase(dburl.Translate(c.DSN, dburl.Options{}), c.Schema)))
	} else {
		if !isAdopted(c.first) {
			c.login.schema = c.Schema
		}
		if c.login.omitSearchPath {
			c.replaceSearchPath()
		}
		if err := c.login.set(c.Database); err != nil {
			return err
		}
	}
	if zone := dburl.LocalZone(c.Database.URL); zone != "" && c.first.Has("table") && !c.first.Map("table").Has("zone") && !c.first.Map("table").Has("timestamp_zone") {
		return fmt.Errorf("the JDBC URL names the time zone %s; %s", zone, dburl.ZoneAdvice)
	}
	c.connect(c.first)
	c.draft.Rotate(dsnVariable, secret.Func(func(context.Context) (string, error) { return *c.login.dsn.Load(), nil }))
	return nil
}

// connect points a source at the application's database.
func (c *configurer) connect(source config.Block) {
	dsn, key := *c.login.dsn.Load(), "mysql"
	if strings.HasPrefix(dsn, "postgres") || dburl.IsPostgresKeywords(dsn) {
		key = "postgres"
	}
	purpose := "the database address, with its password"
	if _, parameters, ok := strings.Cut(dsn, "?"); ok && c.DSN == "" { // those from JDBC include no credential
		purpose += " and the parameters ?" + parameters
	}
	source.Map(key).SetSecret("dsn", dsnVariable, purpose, dsn)
	if key == "postgres" && c.Schema != "" {
		c.setSchema(source)
	}
	c.setIdlePoll(source, key)
}

// limitConnections sets max_conns of each source that has a server. Parse checks the value.
func (c *configurer) limitConnections() {
	if c.MaxConns == nil {
		return
	}
	for _, source := range c.draft.Items("sources") {
		for _, key := range []string{"postgres", "mysql"} {
			if source.Has(key) {
				source.From("outrider.embedded.max-conns").Map(key).Set("max_conns", strconv.Itoa(*c.MaxConns))
			}
		}
	}
}

// setProperties applies the properties that begin with a prefix.
func (c *configurer) setProperties(prefix string, set func(property, key, value string) error) error {
	var errs []error
	// An item gets its name from order-events, before an environment variable refers to it as orderevents.
	sortKey := strings.NewReplacer("_", "-").Replace
	for _, name := range slices.SortedFunc(maps.Keys(c.Properties), func(a, b string) int { return cmp.Or(cmp.Compare(sortKey(a), sortKey(b)), cmp.Compare(a, b)) }) {
		if strings.HasPrefix(name, prefix) {
			errs = append(errs, set("outrider."+name, name, c.Properties[name]))
		}
	}
	return errors.Join(errs...)
}

func (c *configurer) destinationProperties() error {
	return c.setProperties("destinations.", func(property, key, value string) error {
		return config.SetProperty[config.Config](c.draft.Block, property, key, value)
	})
}

func (c *configurer) otherProperties() error {
	return c.setProperties("retention.", func(property, key, value string) error {
		return config.SetProperty[config.Source](c.first, property, key, value)
	})
}

// destinations gives the application's Kafka to those that have no other sink.
func (c *configurer) destinations() error {
	for _, d := range c.draft.Items("destinations") {
		d.Default("source", c.first.Text("name"))
		switch key := d.SinkKey(); {
		case d.Has(listenerKey):
		case c.Mode == modeTest && !c.RealDestinations:
			d.Remove(key, "wire_format")
			d.Map("log")
		case key == "" || key == "kafka" && !d.Map(key).Has("brokers"):
			if err := c.connectKafka(d.Map("kafka")); err != nil {
				return fmt.Errorf("destination %s: %w", d.Text("name"), err)
			}
		}
	}
	return nil
}

// adaptToTest removes what would make a test wait, or change rows that the test has not written.
func (c *configurer) adaptToTest() {
	for _, w := range c.draft.Items("workers") {
		w.Remove("every", "rate", "instance_rate", "cost", "schedules")
		w.Set("endpoint_schedules", "false")
		w.Set("poll", "20ms")
		for _, t := range w.Items("types") {
			t.Remove("rate", "group_rate", "cost")
		}
	}
	for _, s := range c.draft.Items("sources") {
		s.Remove("retention", "heartbeat")
		for _, key := range []string{"postgres", "mysql", "sqlite"} {
			if s.Has(key) {
				s.Map(key).Remove("idle_poll")
			}
		}
	}
	c.draft.Map("relay").Set("due_poll", "20ms")
	c.draft.Remove("admin")
	c.draft.Set("listen", config.Off)
}
