package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/drivers"
)

// The further destinations of an adopted table belong to a derived source. This file lets
// commands select that source by a destination's name, and reports its installation.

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
func (t *selectedTable) tableOrCopies(src config.Source) (config.Source, error) {
	copies, configured := t.config.CopiesOf(src)
	switch {
	case src.Copies != nil && t.command == "outrider migrate up" && !t.given["set"]:
		return src.Copies.Origin, nil
	case !configured && t.command == "outrider capture remove" && src.CanHaveCopies():
		copies = src.CopySource()
		if exists, err := drivers.HasCopySchema(t.ctx, copies.Copies); err != nil || exists {
			return copies, drivers.Explain(err)
		}
	case !configured:
	case strings.HasPrefix(t.command, "outrider capture "),
		slices.ContainsFunc(copies.Copies.Destinations, func(d config.Destination) bool { return d.Name == t.destination }):
		t.Source = copies.Name
		t.hintFlags = t.args()
		return copies, nil
	case t.Source == "":
		t.hintFlags = t.args()
		t.mentionCopies(copies)
	}
	return src, nil
}

// mentionCopies states once that a command for one table omits the further destinations.
func (t *selectedTable) mentionCopies(copies config.Source) {
	unrelated := func(prefix string) bool { return strings.HasPrefix(t.command, "outrider "+prefix) }
	if t.destination != "" || t.mentionedCopies || slices.ContainsFunc([]string{"migrate", "adopt", "route"}, unrelated) {
		return
	}
	t.mentionedCopies = true
	other := "--copies"
	if strings.HasPrefix(t.command, "outrider archive ") {
		other = "--source " + copies.Name
	}
	t.say("this command covers destination %s; for %s, add %s", copies.Copies.First.Name, destinationNames(copies.Copies), other)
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
func (t *selectedTable) remoteCopies() (name string, found bool) {
	info, err := t.info()
	if err != nil || t.Tasks || len(info.Sources) == 0 || t.Source == "" && len(info.Sources) != 2 {
		return "", false
	}
	name = cmp.Or(t.Source, info.Sources[0]) + config.CopiesSuffix
	return name, slices.Contains(info.Sources, name)
}

// unusedCopiesWarnings reports copies that no configured destination reads. doctor reports a check that fails.
func (t *selectedTable) unusedCopiesWarnings(src config.Source) []string {
	if t.config == nil {
		return nil
	}
	if finding, _ := drivers.UnusedCopies(t.ctx, t.config, src); finding.Code != "" {
		return []string{finding.Message + "; " + runnable(finding.Fix, t.hintFlags)}
	}
	return nil
}
