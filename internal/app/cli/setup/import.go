package setup

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/debezium/connector"
	"github.com/outrider-dev/outrider/internal/app/drivers"
)

// Import is the command import.
type Import struct {
	Debezium importDebeziumCmd `cmd:"" help:"Print a configuration that replaces a Debezium outbox connector."`
}

type importDebeziumCmd struct {
	File      string  `arg:"" help:"The connector's JSON, properties or Strimzi resource, Debezium Server's properties, or - for standard input."`
	DB        string  `name:"db" env:"OUTRIDER_DB" placeholder:"DSN" help:"Database from which to read the column types. Without it, they are assumed."`
	Worker    string  `placeholder:"FILE" help:"Properties or KafkaConnect resource of the worker, for its brokers, converters and producer settings."`
	Brokers   string  `placeholder:"HOST:PORT,..." help:"Kafka brokers. Default: those of the worker."`
	Table     string  `placeholder:"SCHEMA.TABLE" help:"The outbox table, if table.include.list does not name exactly one."`
	Start     *string `enum:"slot,now,snapshot" placeholder:"slot|now|snapshot" help:"Continue the connector's slot, or begin without or with the existing rows. Default: slot if that is possible, otherwise now."`
	Connector string  `placeholder:"NAME" help:"The connector to import, if the file has several. Default: the first that has an outbox event router."`
	Debezium  string  `name:"debezium-version" placeholder:"X.Y" help:"Version of Debezium that runs the connector. Default: inferred from the file."`
	selection.SchemaFlag
}

func (c *importDebeziumCmd) Selection() selection.Flags { return selection.Flags{DB: c.DB} }

func (*importDebeziumCmd) Help() string {
	return "The configuration produces the same topics, partitions, keys, values and headers. " +
		"Each known difference is reported as a warning, and an option that would make the result unsafe is refused by name. " +
		"The command changes nothing, and replaces passwords with references to environment variables."
}

func (c *importDebeziumCmd) Run(t *selection.Table) (*output.Result, error) {
	file, err := readConnectorFile(c.File, t.In)
	if err != nil {
		return nil, err
	}
	if err := config.CheckSchemaFlag(outrider.Postgres, c.Schema); err != nil {
		return nil, command.AsUsage(err)
	}
	options := connector.Options{Brokers: c.Brokers, Table: c.Table, Schema: c.Schema, Name: c.Connector}
	if c.Debezium != "" {
		if options.Version, err = connector.ParseVersion(c.Debezium); err != nil {
			return nil, command.Usagef("--debezium-version: %v", err)
		}
	}
	if c.Start != nil {
		options.Start = *c.Start
	}
	if c.Worker != "" {
		worker, err := readConnectorFile(c.Worker, t.In)
		if err != nil {
			return nil, err
		}
		if worker.Worker == nil {
			return nil, command.Usagef("--worker: %s has neither the properties of a worker nor a KafkaConnect resource", c.Worker)
		}
		file.Worker, file.Version = worker.Worker, cmp.Or(file.Version, worker.Version)
	}
	if c.DB != "" {
		src, err := t.OneSource()
		if err != nil {
			return nil, err
		}
		if src.SQLite != nil {
			return nil, command.Usagef("--db must be the connector's PostgreSQL, MySQL or MariaDB database")
		}
		if options.DB, options.Dialect, err = drivers.OpenExistingDB(src); err != nil {
			return nil, err
		}
		defer options.DB.Close() // nothing was written
	}
	converted, err := connector.Convert(t.Ctx, file, options)
	if err != nil {
		return nil, drivers.Explain(err)
	}
	return t.Result(converted, func(w io.Writer) {
		fmt.Fprint(w, converted.YAML)
		writeImportNotes(t.Err, converted)
	}, ""), nil
}

func readConnectorFile(name string, input io.Reader) (parsed *connector.File, _ error) {
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer file.Close() //nolint:errcheck // it was only read
		input = file
	}
	data, err := config.ReadText(input)
	if err == nil {
		parsed, err = connector.Parse(data)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return parsed, nil
}

func writeImportNotes(w io.Writer, r *connector.Result) {
	if len(r.Ignored) > 0 {
		fmt.Fprintf(w, "ignored, with no effect on the records: %q\n", strings.Join(r.Ignored, ", "))
	}
	for _, warning := range r.Warnings {
		fmt.Fprintln(w, "warning:", warning)
	}
	for _, v := range r.Variables {
		fmt.Fprintf(w, "set %s to %s\n", v.Name, v.Purpose)
	}
}
