package config

import "fmt"

// UsesFrom reports whether from has an effect. It has none where each row
// records whether it was delivered. It assumes MySQL's row layout unless the file rules that out.
func (s *Source) UsesFrom() bool {
	if s.Table != nil {
		return s.Table.NotesDeliveries()
	}
	return s.MySQL == nil || s.NeedsStreamLayout()
}

// NeedsFrom reports whether the source's destination must state from. The rows of such a table do not
// show whether another publisher has sent them, so either default could repeat or lose its whole history.
func (s *Source) NeedsFrom() bool { return s.Table != nil && !s.IsTasks() && s.UsesFrom() }

// startingPoint refuses a destination that does not state a from that its source needs.
func (k startupChecker) startingPoint(i int) {
	d, path := k.Destinations[i], fmt.Sprintf("destinations[%d].from", i)
	if d.From != "" || !k.sourceNamed(d.Source).NeedsFrom() {
		return
	}
	k.bad(path, "is required, because the rows of table %s do not show whether they were sent; add to destination %s either "+
		"`from: earliest`, which sends the existing rows, or `from: now`, which skips them; after its first start, both have no effect",
		k.sourceNamed(d.Source).Table.Name, d.Name)
}
