package outrider

// Dialect returns Config.Dialect.
func (o *Outbox) Dialect() Dialect { return o.config.Dialect }

// EventTable returns the table of events as it is written in SQL, quoted and qualified.
func (o *Outbox) EventTable() string { return o.table }

// TaskTable returns the table of tasks as it is written in SQL, quoted and qualified.
func (o *Outbox) TaskTable() string { return o.tasks.table }
