package rowstore

import "strings"

// DiscardWrites describes what discarding an event or task changes in the application's table. It
// is empty for Outrider's own tables, and if the table is not changed.
func (s *Store) DiscardWrites() string {
	e := s.events
	switch {
	case s.builtin() || e.Delivered == byNote:
		return ""
	case e.Delivered == byDelete:
		return "a discard deletes the row from table " + e.Name + ", and it cannot be restored"
	}
	var writes []string
	if e.Status != nil {
		writes = append(writes, e.Status.Column+" to "+e.Status.Discarded)
	}
	if e.PublishedAt != "" {
		writes = append(writes, e.PublishedAt+" to the current time")
	}
	text := "a discard sets " + strings.Join(writes, " and ") + " in table " + e.Name
	switch {
	case e.hasDiscardedStatus():
		return text
	case e.Status == nil:
		return text + ", so the application's queries count the row as delivered; to prevent that, map a status column with status.discarded"
	}
	return text + ", so the application's queries count the row as delivered; to prevent that, set status.discarded in the mapping"
}
