// Package connector converts the settings of a Debezium outbox connector to a configuration file.
package connector

import (
	"bytes"
	"context"
	"database/sql"
	_ "embed" // the template
	"errors"
	"fmt"
	"strings"
	"text/template"

	"github.com/outrider-dev/outrider/internal/config"
)

// Options supply what a connector's settings leave open.
type Options struct {
	// Worker holds the brokers and the default converters.
	Worker Properties
	// Brokers, Table and Start override what the settings imply.
	Brokers, Table, Start string
	// Schema is the PostgreSQL schema of Outrider's tables. It can be empty.
	Schema string
	// DB is read for the column types. If it is nil, the types are assumed.
	DB *sql.DB
}

// Result is a valid configuration that contains no secret.
type Result struct {
	YAML      string            `json:"yaml"`
	Variables []config.Variable `json:"variables"`
	Warnings  []string          `json:"warnings"`
	// Ignored names the options that do not affect the records.
	Ignored []string `json:"ignored"`
}

// conversion is the data of the template.
type conversion struct {
	*settings
	options Options
	result  Result
	columns map[string]column // nil without a database

	Source source
	Kafka  config.Kafka
	Format config.Debezium
	To     string
}

// Convert returns an error that names every unsupported option, if there are any.
func Convert(ctx context.Context, connector Properties, o Options) (*Result, error) {
	c := &conversion{settings: newSettings(connector, o.Worker), options: o,
		result: Result{Variables: []config.Variable{}, Warnings: []string{}, Ignored: []string{}}}
	switch class := c.raw("connector.class"); {
	case class == "":
		return nil, errors.New("connector.class is missing; expected the JSON or properties of a Kafka Connect connector")
	case !strings.HasSuffix("."+class, ".PostgresConnector"):
		return nil, fmt.Errorf("connector.class: %q is not supported; only io.debezium.connector.postgresql.PostgresConnector can be imported", class)
	}
	c.read["name"] = true
	c.source()
	if err := c.readColumns(ctx); err != nil {
		return nil, err
	}
	c.converters()
	c.transforms()
	c.producer()
	c.result.Ignored = append(c.result.Ignored, c.finish()...)
	if len(c.problems) > 0 {
		return nil, errors.New("cannot import the connector: " + strings.Join(c.problems, ". "))
	}
	return c.render() //nolint:contextcheck // validation makes no network request
}

func (c *conversion) warn(format string, args ...any) {
	c.result.Warnings = append(c.result.Warnings, fmt.Sprintf(format, args...))
}

func (c *conversion) variable(name, purpose string) {
	c.result.Variables = append(c.result.Variables, config.Variable{Name: name, Purpose: purpose})
}

//go:embed outrider.yaml.tmpl
var fileTemplate string

func (c *conversion) render() (*Result, error) {
	text := func(s string) string { return config.Literal(s).YAML() }
	var file bytes.Buffer
	if err := template.Must(template.New("").Funcs(template.FuncMap{"text": text}).Parse(fileTemplate)).Execute(&file, c); err != nil {
		return nil, err
	}
	_, err := config.Parse("outrider.yaml", file.Bytes(), func(name string) (string, bool) {
		if name == "OUTRIDER_DB" {
			return "postgres://localhost/placeholder", true
		}
		return "placeholder:1", true
	})
	if invalid, ok := errors.AsType[*config.Error](err); ok { // its line numbers refer to no file
		return nil, fmt.Errorf("cannot import the connector: %s: %s", invalid.Problems[0].Path, invalid.Problems[0].Message)
	}
	c.result.YAML = file.String()
	return &c.result, err
}
