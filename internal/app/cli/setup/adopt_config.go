package setup

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/text/yamltext"
)

const (
	adoptedSource  = "adopted"
	assumedHeading = "Assumed, because the table cannot show it. Change the key in parentheses if your publisher differs, and test with adopt --verify:"
)

// section returns what follows the source: a worker for tasks, or the destination of --to.
func (c *Adopt) section(r *adopt.Report) (section config.Section, err error) {
	switch {
	case r.Tasks:
		section, err = config.WorkerSection(adoptedSource, c.To, r.MaxAttempts())
		if r.Table.StuckAfter == 0 {
			r.Lines = append(r.Lines, adopt.Line{Key: "stuck_after", Value: "5m", Why: "when an abandoned task runs again; use your scheduler's processing timeout"})
		}
	case c.To != "":
		to := r.Target.Complete(c.To)
		kafka := r.KafkaSettings()
		section, err = config.DestinationSection(to, kafka.KeyFormat, kafka.Partitioner)
		section.Text += fromSetting(r)
		if section.Destination.Kafka != nil {
			const block = "    kafka:\n"
			var lines strings.Builder
			adopt.WriteLines(&lines, "    ", r.KafkaLines())
			section.Text = strings.Replace(section.Text, block, block+lines.String(), 1)
			r.ResolveKafkaFindings()
		}
		if template := r.Target.TemplateFor(to); template != "" && section.Destination.To != nil && !strings.Contains(to, "{header.") {
			r.Finding = append(r.Finding, adopt.Finding{Name: "target-ignored", What: "each row names its target, but the destination does not use it",
				Evidence: "header_columns: " + strings.Join(r.Table.HeaderColumns, ", "), Fix: "to send each row to its own target, use " + template + " in to"})
		}
	}
	if c.Embedded { // the application provides the worker, with its URL and secret
		section.Variables = nil
		r.Finding = slices.DeleteFunc(r.Finding, func(f adopt.Finding) bool { return f.Name == "tasks" && !c.Check })
	}
	if err != nil {
		return section, command.AsUsage(err)
	}
	return section, nil
}

// fromSetting returns the lines that the destination needs if the table does not record delivery.
func fromSetting(r *adopt.Report) string {
	var text strings.Builder
	adopt.WriteLines(&text, "  ", r.FromLines())
	return text.String()
}

// writeAdopted writes the configuration for a table. If the rows are neither messages nor tasks,
// it is all comments, because a relay would mark every row as delivered.
func (c *Adopt) writeAdopted(t *selection.Table, w io.Writer, src config.Source, r *adopt.Report, section config.Section) {
	if r.Preset != "" {
		fmt.Fprintf(w, "# The columns match the schema of %s.\n", r.Preset)
	}
	fmt.Fprintln(w, "# This mapping was inferred from the table's definition and rows. Review every line before using it.")
	if len(r.Changes) > 0 {
		fmt.Fprintln(w, "# Before you start the worker, stop your scheduler and run these statements, each in its own transaction:")
	}
	for _, statement := range r.Changes {
		fmt.Fprintf(w, "#   %s;\n", adopt.Comment(statement))
	}
	switch known := r.Tasks || r.HasMessages(); {
	case known && c.Embedded:
		writeEmbedded(w, src, r)
	case known:
		fmt.Fprintf(w, "sources:\n  - name: %s\n    %s:\n      %s\n", adoptedSource, src.Dialect(), c.adoptedAddress(t, src, section.Text != ""))
		if key := src.SchemaKey(); key != "" {
			fmt.Fprintf(w, "      %s\n", key)
		}
		if src.RDSLogin() != nil {
			fmt.Fprintln(w, "      # Copy the source's aws block and its TLS settings here.")
		}
		fmt.Fprint(w, config.StarterIdlePoll)
		r.WriteMapping(w, "    ")
		fmt.Fprint(w, section.Text)
	default:
		fmt.Fprintln(w, "# No payload column was recognized. Set payload, uncomment the mapping and add it to a source.")
		r.WriteMapping(w, "# ")
	}
	if lines := r.FromLines(); c.To == "" && !c.Embedded && len(lines) > 0 {
		fmt.Fprintln(w, "# Add this to the destination:")
		adopt.WriteLines(w, "# ", lines)
	}
	if lines := r.KafkaLines(); c.To == "" && !c.Embedded && len(lines) > 0 {
		fmt.Fprintln(w, "# If the destination is Kafka, add this to its kafka block:")
		adopt.WriteLines(w, "# ", lines)
	}
	for _, v := range section.Variables {
		fmt.Fprintf(w, "# Set the environment variable %s to %s.\n", v.Name, v.Purpose)
	}
	for _, note := range r.Notes {
		fmt.Fprintln(w, "# "+adopt.Comment(note))
	}
	if len(r.Assumptions) > 0 {
		fmt.Fprintln(w, "# "+assumedHeading)
	}
	for _, x := range r.Assumptions {
		fmt.Fprintf(w, "#   %s (%s)\n", adopt.Comment(x.Text), x.Key)
		var others []string
		for _, choice := range x.Choices {
			switch {
			case choice.Answer == x.Value:
			case choice.Excludes != nil:
				others = append(others, choice.Answer+" ("+choice.Effect()+")")
			default:
				others = append(others, choice.Answer)
			}
		}
		if len(others) > 0 {
			fmt.Fprintf(w, "#     or: %s\n", adopt.Comment(strings.Join(others, " | ")))
		}
	}
}

// adoptedAddress returns the key that locates the database. A complete configuration contains the
// DSN itself, unless that has a secret.
func (c *Adopt) adoptedAddress(t *selection.Table, src config.Source, complete bool) string {
	if src.SQLite != nil {
		return "path: " + yamltext.Quote(string(src.SQLite.Path))
	}
	if dsn, ok := config.PublicDSN(src); ok && complete {
		return "dsn: " + dsn
	}
	if t.DB != "" && t.DB == os.Getenv("OUTRIDER_DB") && os.Getenv("OUTRIDER_DSN") == "" {
		return "dsn: {env: OUTRIDER_DB}"
	}
	return "dsn: {env: OUTRIDER_DSN} # set this variable to the database address"
}
