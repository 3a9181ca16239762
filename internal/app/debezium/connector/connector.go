// Package connector converts the settings of a Debezium outbox connector to a configuration file.
package connector

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	_ "embed" // the template
	"errors"
	"fmt"
	"strings"
	"text/template"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
)

// Options supply what a connector's settings leave open.
type Options struct {
	// Name selects one of several connectors.
	Name string
	// Version is that of Debezium. If it is 0, it is inferred.
	Version Version
	// Brokers, Table and Start override what the settings imply.
	Brokers, Table, Start string
	// Schema is the PostgreSQL schema of Outrider's tables. It can be empty.
	Schema string
	// DB is read for the column types. If it is nil, the types are assumed.
	DB      *sql.DB
	Dialect outrider.Dialect
}

// Result is a valid configuration that contains no secret.
type Result struct {
	YAML      string            `json:"yaml"`
	Variables []config.Variable `json:"variables"`
	// Warnings has the assumptions, followed by the Differences.
	Warnings []string `json:"warnings"`
	// Differences describes where the configuration is known to behave differently from the connector.
	Differences []string `json:"differences"`
	// Ignored names the options that do not affect the records.
	Ignored []string `json:"ignored"`
	// Version is the version of Debezium that was stated or assumed.
	Version string `json:"debezium_version"`
}

// conversion is the data of the template.
type conversion struct {
	*settings
	options Options
	table   table
	server  bool // the settings are those of Debezium Server

	Source source
	Kafka  config.Kafka
	Format config.Debezium
	To     string
	// Sink is the block of a sink other than Kafka, as lines of YAML.
	Sink []string
}

var connectorNames = map[string]string{"PostgresConnector": "postgresql", "MySqlConnector": "mysql", "MariaDbConnector": "mariadb"}

// Convert returns an error that names every option that it refuses, if there are any.
func Convert(ctx context.Context, file *File, o Options) (_ *Result, err error) {
	r := &report{Result: Result{Variables: []config.Variable{}, Warnings: []string{}, Differences: []string{}, Ignored: []string{}}}
	connector, err := file.connector(o.Name, r)
	if err != nil {
		return nil, err
	}
	defer func() { err = file.nameConnector(connector, err) }()
	if err := cmp.Or(connector.checkLimits(), file.Worker.checkLimits()); err != nil {
		return nil, err
	}
	c := &conversion{options: o, server: connector.isServer()}
	if c.server {
		c.settings = newServerSettings(r, connector)
	} else {
		c.settings = newSettings(r, connector, file.Worker)
	}
	c.read["name"] = true
	if err := c.chooseDatabase(); err != nil {
		return nil, err
	}
	c.chooseVersion(o.Version, file.Version)
	if err := c.source(ctx); err != nil {
		return nil, err
	}
	c.transforms()
	c.converters()
	c.destination()
	c.table.reportAssumptions()
	c.remainingOptions()
	if len(c.problems) > 0 {
		return nil, errors.New("cannot import the connector: " + strings.Join(c.problems, ". "))
	}
	for _, difference := range c.Differences {
		c.Warnings = append(c.Warnings, "DIFFERS FROM DEBEZIUM: "+difference)
	}
	return c.render() //nolint:contextcheck // validation makes no network request
}

func (c *conversion) chooseDatabase() error {
	class := c.raw("connector.class")
	c.Format.ConnectorName = connectorNames[class[strings.LastIndexByte(class, '.')+1:]]
	c.Source.Dialect = outrider.MySQL
	switch c.Format.ConnectorName {
	case "":
		return fmt.Errorf("connector.class: %q is not supported; expected Debezium's PostgresConnector, MySqlConnector or MariaDbConnector", class)
	case "postgresql":
		c.Source.Dialect = outrider.Postgres
	}
	if c.options.DB != nil && c.options.Dialect != c.Source.Dialect {
		return fmt.Errorf("--db (OUTRIDER_DB) is not a %s database, which the connector reads", c.Format.ConnectorName)
	}
	return config.CheckSchemaFlag(c.Source.Dialect, c.options.Schema)
}

//go:embed outrider.yaml.tmpl
var fileTemplate string

func (c *conversion) render() (*Result, error) {
	var file bytes.Buffer
	if err := template.Must(template.New("").Funcs(template.FuncMap{"text": quote}).Parse(fileTemplate)).Execute(&file, c); err != nil {
		return nil, err
	}
	_, err := config.Parse("outrider.yaml", file.Bytes(), func(name string) (string, bool) { return c.example(name), true })
	if invalid, ok := errors.AsType[*config.Error](err); ok { // its line numbers refer to no file
		return nil, fmt.Errorf("cannot import the connector: %s: %s", invalid.Problems[0].Path, invalid.Problems[0].Message)
	}
	c.YAML = file.String()
	return &c.Result, err
}

// example returns a valid value of a variable, so that the rest of the configuration can be checked.
func (c *conversion) example(variable string) string {
	switch variable {
	case "OUTRIDER_DB":
		return c.Source.Scheme() + "://user@localhost/placeholder"
	case "KAFKA_BROKER":
		return "placeholder:1"
	}
	if example, ok := sinkExamples[variable]; ok {
		return example
	}
	return "placeholder"
}
