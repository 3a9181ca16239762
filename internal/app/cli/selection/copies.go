package selection

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
)

// The further destinations of an adopted table belong to a derived source. This file lets
// commands select that source by a destination's name, and reports its installation.

// splitDestinations does not connect for the commands that only print SQL, which is the same for any first destination.
func (t *Table) splitDestinations(c *config.Config) {
	if t.Command == "outrider migrate sql" || t.Command == "outrider migrate grants" {
		c.SplitDestinations(func(config.Source) string { return "" })
		return
	}
	drivers.SplitDestinations(t.Ctx, c)
}

// IsCopySource reports whether a source is derived from an adopted table.
func IsCopySource(s config.Source) bool { return s.Copies != nil }

// tableOrCopies returns the source that a command for one source means, if src is an adopted table or its copies.
func (t *Table) tableOrCopies(src config.Source) (config.Source, error) {
	copies, configured := t.Config.CopiesOf(src)
	switch {
	case src.Copies != nil && t.Command == "outrider migrate up" && !t.Given["set"]:
		return src.Copies.Origin, nil
	case !configured && t.Command == "outrider capture remove" && src.CanHaveCopies():
		copies = src.CopySource()
		if exists, err := drivers.HasCopySchema(t.Ctx, copies.Copies); err != nil || exists {
			return copies, drivers.Explain(err)
		}
	case !configured:
	case strings.HasPrefix(t.Command, "outrider capture "),
		slices.ContainsFunc(copies.Copies.Destinations, func(d config.Destination) bool { return d.Name == t.Destination }):
		t.Source = copies.Name
		t.HintFlags = t.Args()
		return copies, nil
	case t.Source == "":
		t.HintFlags = t.Args()
		t.mentionCopies(copies)
	}
	return src, nil
}

// mentionCopies states once that a command for one table omits the further destinations.
func (t *Table) mentionCopies(copies config.Source) {
	unrelated := func(prefix string) bool { return strings.HasPrefix(t.Command, "outrider "+prefix) }
	if t.Destination != "" || t.mentionedCopies || slices.ContainsFunc([]string{"migrate", "adopt", "route"}, unrelated) {
		return
	}
	t.mentionedCopies = true
	other := "--copies"
	if strings.HasPrefix(t.Command, "outrider archive ") {
		other = "--source " + copies.Name
	}
	t.Say("this command covers destination %s; for %s, add %s", copies.Copies.First.Name, DestinationNames(copies.Copies), other)
}

// DestinationNames lists the further destinations of an adopted table.
func DestinationNames(copies *config.Copies) string {
	var names []string
	for _, d := range copies.Destinations {
		names = append(names, d.Name)
	}
	return strings.Join(names, ", ")
}

// RemoteCopies returns the name of the source that a server has derived from the selected one.
// The command itself reports a server that does not respond.
func (t *Table) RemoteCopies() (name string, found bool) {
	info, err := t.Info()
	if err != nil || t.Tasks || len(info.Sources) == 0 || t.Source == "" && len(info.Sources) != 2 {
		return "", false
	}
	name = cmp.Or(t.Source, info.Sources[0]) + config.CopiesSuffix
	return name, slices.Contains(info.Sources, name)
}

// UnusedCopiesWarnings reports copies that no configured destination reads. doctor reports a check that fails.
func (t *Table) UnusedCopiesWarnings(src config.Source) []string {
	if t.Config == nil {
		return nil
	}
	if finding, _ := drivers.UnusedCopies(t.Ctx, t.Config, src); finding.Code != "" {
		return []string{finding.Message + "; " + output.Runnable(finding.Fix, t.HintFlags)}
	}
	return nil
}

// NoteCopies reports that a change to a row of an adopted table has not changed its copies.
func (t *Table) NoteCopies() {
	if !t.SharesIDs || t.Config == nil || t.Destination != "" {
		return
	}
	if copies, ok := t.Config.CopiesOf(t.chosen.Source); ok {
		t.Say("note: this applies only to destination %s; the copy of the event for %s is unchanged", copies.Copies.First.Name, DestinationNames(copies.Copies))
	}
}
