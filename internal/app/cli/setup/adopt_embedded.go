package setup

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/embedded"
)

// source returns the selected source. A file for embedded mode has no address, so --db provides it.
func (c *Adopt) source(t *selection.Table) (src config.Source, err error) {
	switch {
	case !c.Embedded:
		return t.OneSource()
	case c.To != "":
		return src, command.Usagef("--embedded cannot be used with --to: the application provides the handlers and the Kafka connection")
	case strings.HasPrefix(t.DB, "sqlite:"):
		return src, command.Usagef("--embedded requires PostgreSQL or MySQL")
	case t.DB == "":
		return src, command.Usagef("--embedded requires --db DSN")
	case t.File == "" || !c.Verify && !t.Given["config"]:
		return t.OneSource()
	}
	if t.Config, err = embedded.LoadMapping(t.File, t.DB, t.Tasks); err != nil {
		return src, err
	}
	t.Redact = t.Config.Redact
	return t.Config.Sources[0], nil
}

// writeEmbedded writes a file without addresses, and as comments the Go fields and Spring properties that complete it.
func writeEmbedded(w io.Writer, src config.Source, r *adopt.Report) {
	fmt.Fprintf(w, "sources:\n  - name: %s\n    %s:\n%s", adoptedSource, src.Dialect(), config.StarterIdlePoll)
	r.WriteShortMapping(w, "    ")
	properties := []string{"embedded.file=classpath:outrider.yaml", "migrations.enabled=true", "migrations.sets=rows,ops"}
	fields := []string{"Database", "File"}
	if schema := src.PostgresSchema(); schema != "" {
		properties = append(properties, "schema="+schema)
		fields = append(fields, "Schema")
	}
	values := "your scheduler's delays and attempts"
	if r.Tasks {
		properties = append(properties, "worker.concurrency=1")
		properties = append(properties, "worker.every=1s", "worker.retry-delay=30s", fmt.Sprint("worker.max-attempts=", r.MaxAttempts()))
		fields = append(fields, "Tasks", "Worker (with Concurrency 1)")
	} else {
		fields = append(fields, "Destinations")
		values, properties = "your publisher's topic", append(properties, "destinations.events.to="+cmp.Or(r.Target.TemplateFor("kafka://"), "TOPIC"))
	}
	lines, from := r.KafkaLines(), fromSetting(r)
	if !r.Tasks && (len(lines) > 0 || from != "") {
		fmt.Fprint(w, "destinations:\n  - name: events\n", from)
	}
	if len(lines) > 0 && !r.Tasks {
		fmt.Fprint(w, "    kafka:\n")
		adopt.WriteLines(w, "    ", lines)
	}
	fmt.Fprintf(w, "# The application sets the rest, including %s.\n", values)
	fmt.Fprintf(w, "# In Go, set these fields of service.Config: %s.\n", strings.Join(fields, ", "))
	fmt.Fprintln(w, "# In Spring, put the file in src/main/resources, and add these to application.properties:")
	for _, property := range properties {
		fmt.Fprintf(w, "#   outrider.%s\n", adopt.Comment(property))
	}
}
