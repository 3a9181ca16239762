package config

import "slices"

// InboxOnly reports whether retention.inbox is the source's only work. It then has no table of events or tasks.
func (s *Source) InboxOnly() bool { return s.inboxOnly && !s.IsTasks() }

// InboxOnly reports whether retention.inbox is the only work of every source.
func (c *Config) InboxOnly() bool { return len(InboxSources(c.Sources)) == len(c.Sources) }

// InboxSources returns the sources that have only an inbox, which WithTaskTables omits.
func InboxSources(sources []Source) []Source {
	return slices.DeleteFunc(slices.Clone(sources), func(s Source) bool { return !s.InboxOnly() })
}

func (k *checker) selectInbox(path string, s *Source) {
	if s.Retention.CoversEvents() {
		k.bad(path+".retention", "has periods for events, but the source has no destination; keep only the period for inbox")
	}
	k.refuseHeartbeat(path, s)
	s.inboxOnly = true
}
