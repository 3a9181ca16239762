package outrider

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"
	"unicode/utf8"
)

// Task is work that is to be done for what a transaction has written, such as a call of a
// slow API. Workers of package task do it, in any order.
type Task struct {
	// ID identifies the task, and is the same each time it is tried: the key to give an API
	// that knows by it a call which comes again. A UUID in its text form; empty means that
	// AddTasks makes one.
	ID string

	// Type says who does it. Needed; at most 255 characters.
	Type string

	// Payload says what is to be done.
	Payload []byte

	// ContentType is the payload's media type; empty means "application/json".
	ContentType string

	// Headers go with the task. Names are case-sensitive.
	Headers map[string]string

	// Traceparent is the W3C trace context of the transaction. Empty: none.
	Traceparent string

	// Unique keeps a second task from being added for the same thing: of one Type and Unique
	// there is one that is not over. It is not over while it is being done, so use ReplaceTask
	// to have it run again for data that has changed since.
	// At most 255 characters; empty: there can be any number.
	Unique string

	// Once has Unique hold after the task is done, too, for as long as it is kept.
	Once bool

	// AvailableAt is when the task may be done at the earliest; zero means at once. It is
	// compared with the database's clock. Tasks without it, and without a Delay, go first.
	AvailableAt time.Time

	// Delay is the same counted from the insert, by the database's clock. Only one of
	// AvailableAt and Delay may be set.
	Delay time.Duration

	// Group names what the task belongs to, such as an account, so that a worker can limit the
	// concurrency of each group. At most 255 characters; empty means none.
	Group string

	// Priority orders the due tasks of a type: higher values run first. From -32768 to 32767.
	Priority int

	// MemberKey identifies a member within its batch, also after it has finished. A second member with
	// that key is not added. AddToBatch requires it, and calls without a batch refuse it. At most 255 characters.
	MemberKey string
}

// AddTasks stores tasks, as Add does events, and tells how many were added: there is none for
// a second one with the same Unique. If a transaction that is still open has added the first,
// this waits for its end.
//
// A task that is being canceled is no duplicate, unless it has Once: the new task is stored as its
// replacement. That needs a tx that can run a query, and the privileges that outrider migrate grants prints.
//
// Tasks with a Unique are written in key order, so that concurrent calls lock them in the same order.
//
// On MySQL, a duplicate locks the existing task until the transaction ends, so call AddTasks last.
// Pass a *sql.Tx, or a wrapper with its QueryContext and Commit methods. With another Execer, a
// duplicate also blocks the tasks of other transactions; see docs/databases/mysql.md.
//
// In a database that lets transactions see one moment, as PostgreSQL does with repeatable read,
// such a wait can end in an error: the transaction has to begin anew. On MySQL it can end in
// a deadlock, too, if what was waited for is rolled back.
func (o *Outbox) AddTasks(ctx context.Context, tx Execer, tasks ...Task) (added int, err error) {
	if tx, err = checkWrite(ctx, tx, "AddTasks"); err != nil {
		return 0, err
	}
	rows, err := o.taskRows(ctx, tasks, "")
	if err != nil {
		return 0, err
	}
	return o.tasks.writeTasks(ctx, tx, rows)
}

// taskRows calls taskRow for each task, and names the first that it refuses.
func (o *Outbox) taskRows(ctx context.Context, tasks []Task, batch string) ([]row, error) {
	rows, traceparent := make([]row, len(tasks)), o.config.currentTraceparent(ctx)
	for i := range tasks {
		r, refused := o.taskRow(&tasks[i], batch, traceparent)
		if refused != nil {
			return nil, refused.ofTask(i)
		}
		rows[i] = r
		rows[i].index = i
	}
	return rows, nil
}

// taskRow checks a task, and prepares it for a statement. batch is empty unless the task is a member of one.
func (o *Outbox) taskRow(t *Task, batch, traceparent string) (row, *refusal) {
	e := &Event{
		ID: t.ID, AggregateType: "task", AggregateID: "task", Type: t.Type, Payload: t.Payload, ContentType: t.ContentType,
		Headers: t.Headers, Traceparent: cmp.Or(t.Traceparent, traceparent), AvailableAt: t.AvailableAt, Delay: t.Delay,
	}
	if refused := cmp.Or(o.config.check(e), checkTask(t), checkMember(t, batch)); refused != nil {
		return row{}, refused
	}
	r := newRow(e)
	r.task, r.batch = t, batch
	r.size += len(t.Unique) + len(t.Group) + len(batch) + len(t.MemberKey)
	if batch != "" {
		r.needs |= colBatch | colMemberKey
	}
	if t.Group != "" {
		r.needs |= colGroup
	}
	if t.Priority != 0 {
		r.needs |= colPriority
	}
	return r, nil
}

func (r *refusal) ofTask(index int) error {
	return WithHint(&EventError{Index: index, Field: r.field, Problem: r.problem, task: true}, r.hint)
}

// maxTaskText is how many characters the columns of tasks take.
const maxTaskText = 255

func checkTask(t *Task) *refusal {
	for _, f := range []struct{ name, value string }{{"Type", t.Type}, {"ContentType", t.ContentType}, {"Unique", t.Unique}, {"Group", t.Group}} {
		if problem := checkText(f.value); problem != "" {
			return &refusal{f.name, problem, textHint}
		}
		if n := utf8.RuneCountInString(f.value); n > maxTaskText {
			return &refusal{f.name, fmt.Sprintf("has %d characters, at most %d are allowed", n, maxTaskText), "shorten it, for example by hashing it"}
		}
	}
	if t.Once && t.Unique == "" {
		return &refusal{"Once", "requires Unique", "set Unique to the key that identifies duplicate tasks"}
	}
	if t.Priority < math.MinInt16 || t.Priority > math.MaxInt16 {
		return &refusal{"Priority", "is out of range", "use a value from -32768 to 32767"}
	}
	return nil
}

// writeTask writes what tasks have in the place of an event's aggregate and type.
func (o *Outbox) writeTask(s *statement, r *row) {
	s.param(r.Type, "")
	s.WriteString(", ")
	s.param(o.payload(r), "::"+o.config.Payload.String())
	s.WriteString(", ")
	var unique any
	if r.task.Unique != "" {
		unique = r.task.Unique
	}
	s.param(unique, "::text")
	s.WriteString(", ")
	s.param(r.task.Once, "::boolean")
}
