package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/internal/text/words"
)

// The further destinations of an adopted table belong to a derived source. This file lets
// commands select that source by a destination's name, and reports its installation.

// namedDestination returns the value of the command's flag or argument for a destination, or "".
func namedDestination(command *kong.Node) string {
	values := slices.Clone(command.Positional)
	for _, f := range command.Flags {
		values = append(values, f.Value)
	}
	for _, v := range values {
		if name, ok := v.Target.Interface().(string); ok && v.Name == "destination" {
			return name
		}
	}
	return ""
}

// splitDestinations does not connect for the commands that only print SQL, which is the same for any first destination.
func (a *app) splitDestinations(c *config.Config) {
	if a.command == "outrider migrate sql" || a.command == "outrider migrate grants" {
		c.SplitDestinations(func(config.Source) string { return "" })
		return
	}
	drivers.SplitDestinations(a.ctx, c)
}

func isCopySource(s config.Source) bool { return s.Copies != nil }

// tableOrCopies returns the source that a command for one source means, if src is an adopted table or its copies.
func (s *selection) tableOrCopies(a *app, src config.Source) (config.Source, error) {
	copies, configured := a.config.CopiesOf(src)
	switch {
	case src.Copies != nil && a.command == "outrider migrate up" && !a.given["set"]:
		return src.Copies.Origin, nil
	case !configured && a.command == "outrider capture remove" && src.CanHaveCopies():
		copies = src.CopySource()
		if exists, err := drivers.HasCopySchema(a.ctx, copies.Copies); err != nil || exists {
			return copies, drivers.Explain(err)
		}
	case !configured:
	case strings.HasPrefix(a.command, "outrider capture "),
		slices.ContainsFunc(copies.Copies.Destinations, func(d config.Destination) bool { return d.Name == a.destination }):
		s.Source = copies.Name
		a.flags = s.flags()
		return copies, nil
	case s.Source == "":
		a.flags = s.flags()
		a.mentionCopies(copies)
	}
	return src, nil
}

// mentionCopies states once that a command for one table omits the further destinations.
func (a *app) mentionCopies(copies config.Source) {
	unrelated := func(prefix string) bool { return strings.HasPrefix(a.command, "outrider "+prefix) }
	if a.destination != "" || a.mentionedCopies || slices.ContainsFunc([]string{"migrate", "adopt", "route"}, unrelated) {
		return
	}
	a.mentionedCopies = true
	other := "--copies"
	if strings.HasPrefix(a.command, "outrider archive ") {
		other = "--source " + copies.Name
	}
	a.say("this command covers destination %s; for %s, add %s", copies.Copies.First.Name, destinationNames(copies.Copies), other)
}

func destinationNames(copies *config.Copies) string {
	var names []string
	for _, d := range copies.Destinations {
		names = append(names, d.Name)
	}
	return strings.Join(names, ", ")
}

// remoteCopies returns the name of the source that a server has derived from the selected one.
// The command itself reports a server that does not respond.
func (s *selection) remoteCopies(a *app) (name string, found bool) {
	info, err := s.info(a)
	if err != nil || s.Tasks || len(info.Sources) == 0 || s.Source == "" && len(info.Sources) != 2 {
		return "", false
	}
	name = cmp.Or(s.Source, info.Sources[0]) + config.CopiesSuffix
	return name, slices.Contains(info.Sources, name)
}

// unusedCopiesWarnings reports copies that no configured destination reads. doctor reports a check that fails.
func (a *app) unusedCopiesWarnings(src config.Source) []string {
	if a.config == nil {
		return nil
	}
	if finding, _ := drivers.UnusedCopies(a.ctx, a.config, src); finding.Code != "" {
		return []string{finding.Message + "; " + runnable(finding.Fix, a.flags)}
	}
	return nil
}

// copiesView is the part of migrate up that concerns further destinations. Its methods accept nil.
type copiesView struct {
	*drivers.CopyInstallation
	Limits []string `json:"limits,omitempty"`

	source config.Source
}

// copyLimits lists the ways in which the mapping's settings apply differently to copies.
func copyLimits(src config.Source) (limits []string) {
	t := src.Captured
	if len(t.Order) > 0 {
		limits = append(limits, "order sorts only the existing rows; new rows of a key are sent in the order of their insertion")
	}
	if t.MinAge > 0 {
		limits = append(limits, "min_age does not delay copies, and rows that the application sends itself are copied too")
	}
	if t.NextAttempt != "" {
		limits = append(limits, "next_attempt does not delay copies; available_at does")
	}
	if t.AvailableAt != "" || t.Where != "" || len(t.Except) > 0 {
		limits = append(limits, "deleting, excluding or rescheduling a row does not withdraw a copy that has been made")
	}
	return limits
}

func (v *copiesView) changed() bool { return v != nil && (v.Changed || v.Migrated) }

func (v *copiesView) write(w io.Writer) {
	if v == nil {
		return
	}
	table, kind, trigger := printable(v.source.Captured.Name), "schema", "trigger "+v.Trigger
	if v.source.MySQL != nil {
		kind, trigger = "database", fmt.Sprintf("triggers %[1]s and %[1]s_update", v.Trigger)
	}
	if v.Migrated {
		fmt.Fprintf(w, "installed an outbox for the copies of %s in %s %s\n", table, kind, v.Schema)
	}
	switch {
	case v.Granted:
		fmt.Fprintf(w, "allowed the owner of %s to add partitions\n", table)
	case v.Changed:
		fmt.Fprintf(w, "installed %s on %s; copied %s\n", trigger, table, plural(int(v.Copied), "existing row", "existing rows"))
	}
	fmt.Fprintf(w, "destination %s maintains the delivery status of %s\n", v.First, table)
	fmt.Fprintf(w, "source %s sends copies to %s, and keeps delivered copies for %s\n", v.Source, strings.Join(v.Destinations, ", "), words.Duration(v.source.Retention.Published))
	if !v.Changed {
		return
	}
	for _, limit := range v.Limits {
		fmt.Fprintf(w, "note: %s\n", limit)
	}
}

// selectOutdatedCopies selects the derived source if only its tables are missing or outdated.
func (c *migrateStatusCmd) selectOutdatedCopies(a *app) {
	src, err := c.one(a)
	if err != nil || c.Set != "" { // the command reports the error
		return
	}
	copies, ok := a.config.CopiesOf(src)
	switch {
	case !ok || drivers.CheckTables(a.ctx, src) != nil || drivers.CheckTables(a.ctx, copies) == nil:
	case a.table != nil: // one of several sources
		a.table.Source = copies
	default:
		c.Source = copies.Name
	}
}
