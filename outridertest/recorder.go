package outridertest

import (
	"bytes"
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
)

// Recorder is an outrider.Execer that keeps events and tasks in memory. Pass it to Outbox.Add and
// Outbox.AddTasks, of any dialect, in place of a transaction. The Outbox applies its usual checks,
// and a task whose type and unique key are already recorded is not added. The calls that change
// a task treat every recorded task as waiting. FindTask and FindTaskByKey report it as queued,
// scheduled or canceled. It also records batches, and RunAll runs what it has recorded. It is safe for concurrent use.
type Recorder struct {
	t testing.TB

	mu       sync.Mutex
	events   []outrider.Event
	tasks    []outrider.Task
	canceled []outrider.Task
	batches  []*recordedBatch
	outcomes map[string]Outcome // of RunAll, by task ID
}

// NewRecorder returns an empty Recorder.
func NewRecorder(t testing.TB) *Recorder {
	t.Helper()
	return &Recorder{t: t, outcomes: map[string]Outcome{}}
}

// Events returns the recorded events in order. ID and ContentType are filled in.
func (r *Recorder) Events() []outrider.Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.events)
}

// Tasks returns the recorded tasks in order. ID and ContentType are filled in.
func (r *Recorder) Tasks() []outrider.Task {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.tasks)
}

// Event returns the event of a type. It fails the test unless there is exactly one.
func (r *Recorder) Event(eventType string) outrider.Event {
	r.t.Helper()
	return onlyEvent(r.t, r.Events(), eventType)
}

// Task returns the task of a type. It fails the test unless there is exactly one.
func (r *Recorder) Task(taskType string) outrider.Task {
	r.t.Helper()
	return onlyTask(r.t, r.Tasks(), taskType)
}

// KeepTaskOrder marks an Execer that takes no locks, so that Outbox.AddTasks does not sort its tasks.
func (*Recorder) KeepTaskOrder() {}

// ExecContext records a statement of an Outbox. Any other statement is an error.
func (r *Recorder) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if batchStatement.MatchString(query) {
		return r.execBatch(query, args)
	}
	if strings.HasPrefix(query, "UPDATE ") {
		return r.update(query, args)
	}
	rows, isTask, err := parseInsert(query, args)
	if err != nil {
		return nil, fmt.Errorf("outridertest: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	affected := 0
	for _, row := range rows {
		same := func(t outrider.Task) bool { return t.Type == row.messageType && t.Unique == row.unique }
		switch {
		case !isTask:
			r.events, affected = append(r.events, row.event()), affected+1
		case (row.unique == "" || !slices.ContainsFunc(r.tasks, same)) && !r.batch(row.batch).has(row.memberKey):
			r.add(row.task(), row.batch)
			affected++
		case strings.Contains(query, " ON DUPLICATE KEY UPDATE "): // MySQL counts an updated row twice
			affected += 2
		}
	}
	return driver.RowsAffected(affected), nil
}

var (
	insertStatement = regexp.MustCompile(`^INSERT INTO .+ \(((?:event_id, aggregate_type|task_id, task_type), [a-z_, ]+)\) VALUES (.+)$`)
	// placeholder includes the + that adds a delay to the database's clock.
	placeholder = regexp.MustCompile(`(\+ )?(\?|\$\d+)`)
)

func foreignStatement(query string) error {
	return fmt.Errorf("a Recorder accepts only the statements of an Outbox; use Watch with a database for %.80q", query)
}

// parseInsert decodes the INSERT of an Outbox, which has one argument for each column of each row.
func parseInsert(query string, args []any) (rows []row, isTask bool, err error) {
	m := insertStatement.FindStringSubmatch(query)
	if m == nil {
		return nil, false, foreignStatement(query)
	}
	columns, placeholders := strings.Split(m[1], ", "), placeholder.FindAllString(m[2], -1)
	if len(placeholders) != len(args) || len(args)%len(columns) != 0 {
		return nil, false, fmt.Errorf("%d arguments do not match the columns of %.80q", len(args), query)
	}
	rows = make([]row, len(args)/len(columns))
	for i, arg := range args {
		if err := rows[i/len(columns)].set(columns[i%len(columns)], arg, placeholders[i][0] == '+'); err != nil {
			return nil, false, err
		}
	}
	return rows, columns[0] == "task_id", nil
}

// set assigns an argument of the INSERT. A time or delay is in microseconds.
func (r *row) set(column string, arg any, isDelay bool) error {
	switch v := arg.(type) {
	case nil:
	case string:
		return r.setBytes(column, []byte(v))
	case []byte:
		return r.setBytes(column, bytes.Clone(v))
	case bool:
		r.once = v
	case time.Time:
		r.availableAt = v.UTC()
	case int64:
		switch {
		case column == "priority":
			r.priority = int(v)
		case isDelay:
			r.delay = time.Duration(v) * time.Microsecond
		default:
			r.availableAt = time.UnixMicro(v).UTC()
		}
	default:
		return fmt.Errorf("the column %s has an argument of the unexpected type %T", column, arg)
	}
	return nil
}

func (r *row) setBytes(column string, value []byte) error {
	switch column {
	case "event_id", "task_id":
		r.setID(value)
	case "aggregate_type":
		r.aggregateType = string(value)
	case "aggregate_id":
		r.aggregateID = string(value)
	case "event_type", "task_type":
		r.messageType = string(value)
	case "event_key":
		r.key = new(string(value))
	case "unique_key":
		r.unique = string(value)
	case "group_key":
		r.group = string(value)
	case "batch":
		r.batch = string(value)
	case "member_key":
		r.memberKey = string(value)
	case "content_type":
		r.contentType = string(value)
	case "payload":
		r.payload = value
	case "headers":
		return r.setHeaders(value)
	default:
		return fmt.Errorf("an Outbox writes no text to the column %s", column)
	}
	return nil
}
