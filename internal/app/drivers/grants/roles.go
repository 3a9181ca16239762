package grants

import (
	"cmp"

	"github.com/outrider-dev/outrider/rowstore"
)

const readWrite = "select, insert, update, delete"

// opsWrites lists each ops table with the privileges of roles that change delivery state.
var opsWrites = []struct{ table, privileges string }{
	{"outbox_audit", "insert"},
	{"outbox_audit_head", "insert, update"},
	{"outbox_operation_policies", "insert, update"},
	{"outbox_operations", readWrite},
	{"outbox_operation_items", readWrite},
	{"outbox_operation_scopes", readWrite},
	{"outbox_overrides", readWrite},
	{"outbox_pauses", "insert, delete"},
	{"outbox_cleanup_jobs", "insert, update"},
	{"outbox_cleanup_runs", readWrite},
	{"outbox_samples", "select"},
	{"outbox_listeners", "select"},
	{"outbox_archives", "select"},
	{"outbox_archive_records", "select"},
	{"outbox_archive_events", "select"},
}

func rowStateTables(prefix string) []string {
	tables := []string{"sources", "leases", "relays", "claims", "exceptions", "done", "rates"}
	for i := range tables {
		tables[i] = prefix + tables[i]
	}
	return tables
}

// stream reports whether the deployment has the native PostgreSQL outbox.
func (p *plan) stream() bool { return p.Features[Outbox] && p.Table == nil && p.postgres() }

// positions reports whether the deployment has the native MySQL outbox with the stream layout.
func (p *plan) positions() bool { return p.Features[Positions] && !p.postgres() }

// positionTables are the tables of the set positions.
var positionTables = []string{"outbox_stream", "outbox_stream_gaps", "outbox_stream_late", "outbox_stream_marks", "outbox_stream_strays",
	"outbox_stream_leases", "outbox_stream_relays", "outbox_stream_exceptions", "outbox_stream_held_keys", "outbox_stream_journal"}

func (p *plan) hasOps() bool { return p.Features[Ops] || p.Features[Retention] }

// stateTables lists the tables in which relays keep the delivery state of events.
func (p *plan) stateTables() []string {
	switch {
	case !p.Features[Outbox]:
		return nil
	case p.Table != nil:
		return rowStateTables("outbox_row_")
	case p.postgres():
		return []string{"outbox_leases", "outbox_relays", "outbox_exceptions", "outbox_held_keys"}
	default:
		return []string{"outbox_sources", "outbox_leases", "outbox_relays", "outbox_claims", "outbox_exceptions"}
	}
}

// deliveryTables lists the table of delivery records, if there are events.
func (p *plan) deliveryTables() []string {
	switch {
	case !p.Features[Outbox]:
		return nil
	case p.Table != nil:
		return []string{"outbox_row_deliveries"}
	}
	return []string{"outbox_deliveries"}
}

func (p *plan) owner() {
	if p.Copies {
		p.copier()
	}
	if p.postgres() {
		p.onDatabase("temporary")
		p.add("create", "schema "+p.namespace())
	} else {
		p.onDatabase("create, drop, alter, index, " + readWrite)
	}
	if p.positions() { // the conversion assigns positions to the existing events
		p.onDatabase("create view")
		p.add("process", "*.*")
	}
}

// copier installs the trigger on an adopted table. UPDATE lets it register the table's first destination.
func (p *plan) copier() {
	schema, table := rowstore.CutName(p.Captured)
	if p.postgres() {
		p.add("select, update, trigger", p.quote(cmp.Or(schema, p.TableSchema))+"."+p.quote(table))
		return
	}
	p.add("select, update, trigger, lock tables", p.quote(cmp.Or(schema, p.TableDatabase))+".*")
	p.onDatabase("lock tables")
	p.add("select", "performance_schema.events_transactions_current")
}

func (p *plan) app() {
	if p.Features[Schedules] {
		p.onSchedules(readWrite)
	}
	p.onEvents("insert")
	if p.stream() {
		p.onSequence("usage", "outbox_events_id_seq")
	}
	if p.Features[Tasks] {
		// UPDATE is on the table, so that a later release can write more columns without a new grant.
		// An enqueue reads cancel_requested_at to recognize a task that is being canceled.
		p.onTables("insert, update", "outbox_tasks")
		read := []string{"task_type", "unique_key", "unique_kept", "status", "claimed_by", "cancel_requested_at"}
		if !p.postgres() {
			read = []string{"id", "task_type", "unique_now", "unique_kept", "status", "claimed_by", "asked", "cancel_requested_at"}
		}
		for _, column := range read {
			p.onTables("select ("+column+")", "outbox_tasks")
		}
	}
	if p.Features[Batches] {
		p.onTables("select, insert, update", "outbox_task_batches")
	}
	if p.Features[TaskLookup] || p.Features[Batches] {
		p.onTables("select", "outbox_tasks")
	}
}

func (p *plan) viewer() {
	if p.Features[Capture] {
		p.onTables("select", "outbox_capture", "outbox_capture_namespaces")
	}
	p.onTables("select", "outbox_migrations")
	p.onEvents("select")
	p.onTables("select", p.stateTables()...)
	p.onTables("select", p.deliveryTables()...)
	if p.stream() {
		p.onTables("select", "outbox_source", "outbox_journal", "outbox_server", "outbox_state")
		p.onSequence("select", "outbox_events_id_seq")
	}
	if p.positions() {
		p.onTables("select", positionTables...)
		p.onTables("select", "outbox_state")
	}
	if p.Features[Tasks] {
		p.onTables("select", append(rowStateTables("outbox_task_"), "outbox_tasks")...)
	}
	p.onSchedules("select") // a role that writes the table can enqueue tasks
	if p.Features[Batches] {
		p.onTables("select", "outbox_task_batches")
	}
	if p.Features[Inbox] {
		p.onTables("select", "inbox_events")
	}
	if p.hasOps() {
		for _, t := range opsWrites {
			p.onTables("select", t.table)
		}
	}
}

func (p *plan) operator() {
	p.viewer()
	p.changeEvents()
	if p.Features[Capture] && p.Captured != "" && !p.postgres() { // otherwise the catalog hides the table's triggers and columns
		schema, table := rowstore.CutName(p.Captured)
		p.add("trigger, references", p.quote(cmp.Or(schema, p.TableDatabase, p.Database))+"."+p.quote(table))
	}
	if p.Features[Tasks] {
		p.changeTasks()
	}
	p.writeSchedules("update (last_at), update (last_task_id)") // to start one
	if p.hasOps() {
		for _, t := range opsWrites {
			p.onTables(t.privileges, t.table)
		}
	}
	if p.Features[Retention] {
		p.retention()
	}
	if p.Features[Insert] {
		p.app()
	}
}

func (p *plan) changeEvents() {
	p.onTables(readWrite, p.stateTables()...)
	p.onTables("insert, delete", p.deliveryTables()...)
	if p.stream() {
		p.onTables("insert, update", "outbox_source")
		p.onTables("insert, delete", "outbox_journal")
		return
	}
	if p.positions() {
		p.onTables(readWrite, positionTables...)
	}
	p.lockingReads()
	p.onEvents("update")
	if p.Table != nil && p.Table.Delivered == "delete" {
		p.onEvents("delete")
	}
}

func (p *plan) lockingReads() {
	if p.postgres() {
		return
	}
	p.onDatabase("lock tables")
	if p.Table != nil {
		namespace, _ := p.adopted()
		p.add("lock tables", namespace+".*")
	}
}

func (p *plan) retention() {
	p.onEvents("delete")
	p.onTables("insert, delete", "outbox_archives", "outbox_archive_events", "outbox_archive_records")
	if p.stream() {
		p.onEvents("update (payload), update (content_type)")
	}
	if p.Table != nil && !p.postgres() { // otherwise the catalog hides foreign keys to the table
		namespace, _ := p.adopted()
		p.add("select, references", namespace+".*")
	}
	if p.Features[Inbox] {
		p.onTables("delete", "inbox_events")
	}
}

// relay includes operator, because relays run bulk operations and serve the admin API.
func (p *plan) relay() {
	p.operator()
	p.runSchedules()
	if p.hasOps() {
		p.onTables("insert, delete", "outbox_samples")
		p.onTables("insert, update", "outbox_listeners")
	}
	if p.Features[Partitions] && p.Table != nil && !p.postgres() {
		p.onEvents("alter, create, insert, drop")
	}
	if p.positions() { // to see the running statements of other users
		p.add("process", "*.*")
	}
	if !p.stream() {
		return
	}
	p.onTables("insert", "outbox_server")
	if p.Features[LogCapture] {
		p.onEvents("insert")
		p.onSequence("usage", "outbox_events_id_seq")
		p.onTables("update", "outbox_capture")
	}
	p.onDatabase("temporary") // with TRUNCATE, for compacting the state tables
	p.onTables("truncate", p.stateTables()...)
	if p.Features[Doorbell] {
		p.onSequence("update", "outbox_doorbell")
	}
}

func (p *plan) changeTasks() {
	p.lockingReads()
	p.onTables("select", "outbox_migrations")
	p.onTables("select, update, delete", "outbox_tasks")
	p.onTables(readWrite, rowStateTables("outbox_task_")...)
	if p.Features[Batches] {
		p.onTables("select, update, delete", "outbox_task_batches")
		p.onTables("insert", "outbox_tasks")
	}
	if p.hasOps() {
		p.onTables("select", "outbox_overrides", "outbox_pauses")
	}
}

func (p *plan) worker() {
	p.changeTasks()
	p.runSchedules()
	if p.hasOps() {
		// To confirm pauses. The measurements can contain errors of events, so they stay hidden.
		p.onTables("select (table_name), select (tier), select (sampled_at), select (recorder), insert, delete", "outbox_samples")
	}
}

// onSchedules has its own feature, because a role that can write schedules can enqueue tasks.
func (p *plan) onSchedules(privileges string) {
	if p.hasSchedules() {
		p.onTables(privileges, "outbox_task_schedules")
	}
}

func (p *plan) hasSchedules() bool { return p.Features[Schedules] || p.Features[Declared] }

func (p *plan) runSchedules() { p.writeSchedules(readWrite) }

func (p *plan) writeSchedules(privileges string) {
	if p.onSchedules(privileges); p.hasSchedules() {
		p.onTables("insert", "outbox_tasks")
	}
}
