package adopt

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// alteration completes the mapping of a task table, and collects the statements after which the table fits it.
type alteration struct {
	*inference
	present *rowstore.Table // the mapping of the table as it is
	columns []string        // ADD COLUMN clauses
	updates []string
	idle    bool     // no row has the status of running tasks
	missing []string // the keys for which the table has no column or value
}

// planChanges is the last step of an inference, because the sample has no values of the new columns.
func (in *inference) planChanges() {
	r, t := in.report, in.mapping
	if !in.worker.wanted {
		return
	}
	if s := t.Status; in.worker.newStatus && (r.asksForMarker() || s != nil && (s.Pending == "" || s.Published == "" && t.Delivered != "delete")) {
		r.Notes = append(r.Notes, "A worker needs a new status column, whose values depend on the required answers. To get the statements that add it, answer on a terminal, or pass --query.")
		return
	}
	present := (&Facts{Table: *t}).clone().Table
	a := &alteration{inference: in, present: &present}
	if in.worker.newStatus {
		a.addStatus()
	} else {
		r.Changes = a.addStatusValues()
	}
	if t.Attempts == "" {
		t.Attempts = a.addColumn("attempts", "integer not null default 0", "attempts", "attempt_count")
	}
	if t.ClaimedAt == "" {
		a.addClaimTime()
	}
	a.failExhausted()
	if s := present.Status; s == nil || s.Publishing == "" {
		present.ClaimedAt, present.ClaimedBy, present.AttemptsCount = "", "", ""
	}
	if in.db.Dialect != outrider.SQLite && len(a.columns) > 0 { // SQLite adds one column per statement
		a.columns = []string{strings.Join(a.columns, ", ")}
	}
	for _, clause := range a.columns {
		r.Changes = append(r.Changes, "alter table "+in.table.Quoted+" "+clause)
	}
	r.Changes, r.present, r.Missing = append(r.Changes, a.updates...), &present, a.missing
}

const addedColumn = "a new column; see the statements above"

// addColumn adds a column for a key, and returns the first of the names that is free.
func (a *alteration) addColumn(key, definition string, names ...string) string {
	taken := func(name string) bool {
		return slices.ContainsFunc(a.table.Columns, func(c rowstore.Column) bool { return strings.EqualFold(c.Name, name) })
	}
	name := names[0]
	for i := 1; taken(name); i++ {
		if name = fmt.Sprintf("%s_%d", names[0], i); i < len(names) {
			name = names[i]
		}
	}
	a.columns, a.missing = append(a.columns, "add column "+a.db.Quote(name)+" "+definition), append(a.missing, key)
	a.draft.reasons[key] = addedColumn
	return name
}

// update sets a column in existing rows. It keeps the times that MySQL would otherwise reset.
func (a *alteration) update(column, value, where string) {
	statement := "update " + a.table.Quoted + " set " + a.db.Quote(column) + " = " + value
	for _, c := range filter(a.table.Columns, func(c rowstore.Column) bool { return c.Touched }) {
		statement += ", " + a.db.Quote(c.Name) + " = " + a.db.Quote(c.Name)
	}
	a.updates = append(a.updates, statement+" where "+where)
}

// addStatus adds a status column, and derives its values from the columns that record progress now.
func (a *alteration) addStatus() {
	t, old := a.mapping, a.mapping.Status
	s := &rowstore.Status{Pending: "PENDING", Publishing: "PROCESSING", Published: "COMPLETED", Failed: "FAILED"}
	s.Column = a.addColumn("status.column", "varchar(16) not null default 'PENDING'", "status", "task_status")
	rows := map[string][]string{} // by new value, the conditions for its rows
	switch {
	case old != nil:
		for value, previous := range map[string]string{s.Publishing: old.Publishing, s.Published: old.Published, s.Failed: old.Failed} {
			if previous != "" {
				rows[value] = []string{a.evidence.statusAmong(previous)}
			}
		}
		a.keepWriting(old)
	case t.PublishedAt != "":
		rows[s.Published] = []string{a.evidence.deliveredSQL()}
	}
	for _, x := range a.worker.marks {
		value, set := s.Failed, " is not null"
		if x.claim {
			value = s.Publishing
		}
		if x.Is("truth") {
			set = " is true"
		}
		rows[value] = append(rows[value], a.db.Quote(x.Name)+set)
		t.Except = slices.DeleteFunc(t.Except, func(name string) bool { return name == x.Name })
		if x.Name != t.ClaimedAt {
			a.report.Notes = append(a.report.Notes, "The worker does not write column "+x.Name+". It sets "+s.Column+" to "+value+" instead.")
			if !slices.Contains(t.IgnoreColumns, x.Name) {
				t.IgnoreColumns = append(t.IgnoreColumns, x.Name)
			}
		}
	}
	a.idle = len(rows[s.Publishing]) == 0
	maps.DeleteFunc(a.draft.reasons, func(key, why string) bool { return strings.HasPrefix(key, "status") && why != addedColumn })
	for _, q := range a.report.questions {
		if isStatusQuestion(q) {
			a.report.Notes = append(a.report.Notes, fmt.Sprintf("The statements assume %s: %s for column %s. To change that, run adopt on a terminal.",
				q.Key, cmp.Or(settingOf(q.Key).format(a.present), None), settingOf("status.column").scalar(a.present)))
		}
	}
	if t.Status, t.AlsoPending, t.IgnoreStatus = s, nil, nil; t.Delivered == "note" {
		t.Delivered = ""
	}
	precedence := []string{s.Published, s.Failed, s.Publishing}
	if old == nil { // a failed job can have an end time too, and retention would delete it as completed
		precedence = []string{s.Failed, s.Published, s.Publishing}
	}
	for _, value := range precedence {
		if len(rows[value]) > 0 {
			a.update(s.Column, a.db.Literal(value), a.evidence.hasStatus(s.Pending)+" and ("+strings.Join(rows[value], " or ")+")")
		}
	}
}

func isStatusQuestion(q Question) bool { return strings.HasPrefix(q.Key, "status.") }

// keepWriting sets the previous status column on completion, because the application reads it.
func (a *alteration) keepWriting(old *rowstore.Status) {
	if a.mapping.Delivered != "delete" {
		a.writeOnDelivery(map[string]string{old.Column: old.Published}, "the application still sees which tasks are complete")
	}
}

// addStatusValues returns the statements after which the status column accepts the mapping's values.
func (a *alteration) addStatusValues() []string {
	listed := a.table.ListedValues(a.mapping.Status.Column)
	var values []string
	for _, key := range []string{"status.publishing", "status.failed"} {
		if value := settingOf(key).status(a.present.Status); *value != "" && listed != nil && !slices.Contains(listed, *value) {
			values, a.missing = append(values, *value), append(a.missing, key)
			*value = ""
		}
	}
	if len(values) == 0 {
		return nil
	}
	statements, _ := a.extendStatus(values...) // for a value that the user entered, the store reports the mismatch
	return statements
}

// extendStatus returns the statements that add values to the status column's enumeration and check
// constraints. It reports false if it cannot change one of them.
func (s subject) extendStatus(values ...string) (statements []string, ok bool) {
	c, alter := s.table.Column(s.mapping.Status.Column), "alter table "+s.table.Quoted+" "
	list := func(values ...[]string) string {
		literals := slices.Concat(values...)
		for i, value := range literals {
			literals[i] = s.db.Literal(value)
		}
		return strings.Join(literals, ", ")
	}
	switch {
	case len(c.Words) == 0:
	case s.db.Dialect == outrider.Postgres:
		for _, value := range values {
			statements = append(statements, "alter type "+c.Type+" add value if not exists "+s.db.Literal(value))
		}
	default: // MODIFY replaces the whole definition
		definition := s.table.MySQLDefinition(c.Name)
		if !strings.Contains(definition, c.Type) {
			return nil, false
		}
		statements = append(statements, alter+"modify "+strings.Replace(definition, c.Type, strings.TrimSuffix(c.Type, ")")+", "+list(values)+")", 1))
	}
	for _, x := range s.table.Checks(c.Name) {
		if x.Values == nil || s.db.Dialect == outrider.SQLite {
			return nil, false
		}
		check := "check (" + s.db.Quote(c.Name) + " in (" + list(x.Values, values) + "))"
		change := "drop constraint " + s.db.Quote(x.Name) + ", add constraint " + s.db.Quote(x.Name) + " " + check
		if s.db.Dialect == outrider.MySQL && x.Name == c.Name { // MariaDB cannot drop the constraint in a column's definition
			if definition, inline := strings.CutSuffix(s.table.MySQLDefinition(c.Name), "CHECK ("+x.Definition+")"); inline {
				change = "modify " + definition + check
			}
		}
		statements = append(statements, alter+change)
	}
	return statements, true
}

// addClaimTime also dates the claims of running tasks, which a worker would otherwise never recover.
func (a *alteration) addClaimTime() {
	t := a.mapping
	definition := map[outrider.Dialect]string{outrider.Postgres: "timestamptz", outrider.MySQL: "timestamp(6) null", outrider.SQLite: "timestamp"}
	t.ClaimedAt = a.addColumn("claimed_at", definition[a.db.Dialect], "claimed_at", "claim_time")
	if running := t.Status.Publishing; running != "" && !a.idle && !slices.Contains(a.missing, "status.publishing") {
		a.update(t.ClaimedAt, "current_timestamp", a.evidence.hasStatus(running))
	}
}

// failExhausted marks the pending rows that have reached the query's limit or their own. A worker would run each once more.
func (a *alteration) failExhausted() {
	t, facts := a.mapping, a.draft.facts
	var exhausted string
	switch limit, counter := cmp.Or(t.MaxAttempts, t.MaxRetries), cmp.Or(facts.Counter, a.present.Attempts); {
	case counter == "", t.Status.Failed == "":
		return
	case limit != "":
		exhausted = a.evidence.exhaustedSQL(counter, limit)
	case facts.MaxAttempts > 0:
		exhausted = fmt.Sprintf("%s >= %d", a.db.Quote(counter), facts.MaxAttempts)
	default:
		return
	}
	a.update(t.Status.Column, a.evidence.statusLiteral(t.Status.Failed), a.evidence.hasStatus(append([]string{t.Status.Pending}, t.AlsoPending...)...)+" and "+exhausted)
	a.present.Where = bothConditions(a.present.Where, "("+exhausted+") is not true")
}

// bothConditions joins two conditions, of which the first can be empty.
func bothConditions(first, second string) string {
	if first == "" {
		return second
	}
	return "(" + first + ") and " + second
}

// Present returns the mapping that selects the same rows before Changes have run.
func (r *Report) Present() rowstore.Table { return *cmp.Or(r.present, &r.Table) }
