package adopt

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

var (
	sequenceNames = []string{"sequence", "sequencenumber", "seq", "position", "globalposition", "offset"}
	versionNames  = []string{"aggregateversion", "streamversion", "entityversion", "version", "eventversion", "rowversion", "revision"}
)

// chooseOrder returns the column that orders the events of a key, and why. "" means the id.
func (in *inference) chooseOrder(counted []string) (column, why string) {
	t := in.mapping
	numeric := isNumber(in.table.Column(t.ID))
	doubt := t.ID + " is not a sequential number"
	if numeric {
		doubt = in.evidence.orderDoubt(t.ID, counted)
	}
	counter := slices.IndexFunc(counted, func(name string) bool { return in.evidence.orderDoubt(name, counted) == "" })
	candidates := versionNames
	if doubt != "" { // a name such as position is too weak to override a reliable id
		candidates = slices.Concat(versionNames, sequenceNames)
	}
	for _, c := range in.table.Columns {
		if name := plain(c.Name); (strings.Contains(name, "seq") || strings.Contains(name, "version")) && in.evidence.uniquePerKey(c.Name) != "" {
			candidates = append(slices.Clip(candidates), name)
		}
	}
	for _, name := range candidates {
		for _, c := range in.table.Columns {
			if plain(c.Name) != name || !isNumber(c) || c.Name == t.ID || slices.Contains(counted, c.Name) {
				continue
			}
			if counter >= 0 && in.evidence.uniquePerKey(c.Name) == "" {
				continue // values alone do not override a number that the database assigns
			}
			if reason := in.evidence.numbersEvents(c.Name); reason != "" && !in.evidence.mayBeSchemaVersion(c.Name) && (doubt != "" || !in.evidence.increasesWithID(c.Name)) {
				return c.Name, reason
			}
		}
	}
	if doubt == "" {
		return "", ""
	}
	if counter >= 0 {
		return counted[counter], "the database increments it for each row; " + doubt
	}
	sequential := func(c rowstore.Column) bool {
		return !numeric && isNumber(c) && !slices.Contains(counted, c.Name) && in.evidence.contradictedByTime(c.Name, false) == ""
	}
	if c := in.picker.find(sequential, sequenceNames...); c != nil {
		return c.Name, doubt
	}
	if t.CreatedAt != "" && !in.table.Column(t.CreatedAt).Touched {
		return t.CreatedAt, doubt + "; equal times are ordered by " + t.ID
	}
	return "", ""
}
