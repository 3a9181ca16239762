package outrider

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// Batch is a named set of tasks, its members, with an optional task that follows them.
//
// The calls for batches need the privileges that outrider migrate grants --with batches prints.
// Their tx must be able to run a query, as a *sql.Tx and package outriderpgx can.
type Batch struct {
	// Name identifies the batch, and cannot be used again until retention has deleted it. It has
	// at most 255 characters, and does not end with a space.
	Name string

	// Then is enqueued once, when every member has completed. A failed or canceled member keeps it
	// waiting. It cannot have Unique, MemberKey, AvailableAt or Delay.
	Then *Task

	// Parent makes Then a member of another batch, which must be open. That batch then waits for this one,
	// and canceling it cancels this one too.
	Parent string
}

var (
	// ErrBatchExists reports that a batch already has the name. Nothing was added, and the transaction remains usable.
	ErrBatchExists = errors.New("the batch already exists")
	// ErrBatchClosed reports that a batch has completed, or does not exist. Nothing was added, and the transaction remains usable.
	ErrBatchClosed = errors.New("the batch has completed or does not exist")
	// ErrUniqueTaken reports that another task holds the Unique of a member, so the batch would not wait for that work. Roll back.
	ErrUniqueTaken = errors.New("another task holds the unique key of a member")
)

// AddBatch creates a batch with its members, and returns how many it has added. Members with the same
// MemberKey are added once. A batch without members completes after the commit, unless the same
// transaction calls AddToBatch. If the Parent is canceled, AddBatch adds nothing.
func (o *Outbox) AddBatch(ctx context.Context, tx Execer, batch Batch, members ...Task) (added int, err error) {
	if tx, err = checkWrite(ctx, tx, "AddBatch"); err != nil {
		return 0, err
	}
	insert, err := o.insertBatch(ctx, batch)
	if err != nil {
		return 0, err
	}
	rows, err := o.taskRows(ctx, members, batch.Name)
	if err != nil {
		return 0, err
	}
	return o.tasks.writeBatch(ctx, tx, batch.Parent, func(tx Execer) (int, error) {
		if n, err := o.tasks.execBatch(ctx, tx, insert); err != nil {
			return 0, err
		} else if n != 1 {
			return 0, WithHint(fmt.Errorf("outrider: batch %q: %w", batch.Name, ErrBatchExists), "use a new name, also after a batch has ended")
		}
		return o.tasks.writeMembers(ctx, tx, rows)
	})
}

// AddToBatch adds members to an open batch, and returns how many were new. A member's handler can call it
// before it returns. That handler can run twice, so each new member needs a MemberKey. Nothing is added to
// a canceled batch, and that is not an error.
//
// The call locks the batch until the transaction ends, so other additions to it wait.
func (o *Outbox) AddToBatch(ctx context.Context, tx Execer, name string, members ...Task) (added int, err error) {
	if tx, err = checkWrite(ctx, tx, "AddToBatch"); err != nil {
		return 0, err
	}
	if err := checkBatchName("name", name); err != nil {
		return 0, err
	}
	rows, err := o.taskRows(ctx, members, name)
	if err != nil {
		return 0, err
	}
	if i := slices.IndexFunc(members, func(t Task) bool { return t.MemberKey == "" }); i >= 0 {
		return 0, (&refusal{"MemberKey", "is empty", "give each member a key that is the same if the caller runs again"}).ofTask(i)
	}
	return o.tasks.writeBatch(ctx, tx, name, func(tx Execer) (int, error) {
		rows, err := o.tasks.withoutKnownMembers(ctx, tx, rows)
		if err != nil {
			return 0, err
		}
		return o.tasks.writeMembers(ctx, tx, rows)
	})
}

// writeBatch runs write in a transaction. If open names a batch, it first locks that batch, which keeps
// workers from completing it, and does not call write if it is canceled.
func (o *Outbox) writeBatch(ctx context.Context, tx Execer, open string, write func(Execer) (int, error)) (added int, err error) {
	err = o.inTx(ctx, tx, func(tx Execer) (err error) {
		status := "OPEN"
		if open != "" {
			status, err = o.lockBatch(ctx, tx, open)
		}
		switch {
		case err != nil, status == "CANCELED":
		case status == "OPEN":
			added, err = write(tx)
		default:
			err = WithHint(fmt.Errorf("outrider: batch %q: %w", open, ErrBatchClosed),
				"add members in the transaction that creates the batch, or in the handler of a member")
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	return added, nil
}

// lockBatch returns the stored status of a batch. One that does not exist is neither OPEN nor CANCELED.
func (o *Outbox) lockBatch(ctx context.Context, tx Execer, name string) (status string, err error) {
	if _, recorder := tx.(lockless); o.config.Dialect == MySQL && !recorder {
		return o.lockBatchWithoutGap(ctx, tx, name)
	}
	return o.readLockedBatch(ctx, tx, name)
}

// lockBatchWithoutGap is lockBatch for MySQL, where the lock of an absent name would block the creation of other batches.
//
// It therefore inserts an ended batch if the name is absent, and then renames that row to free the name. Workers
// delete the row. A query before the lock would be simpler, but it would miss a batch that is newer than the
// transaction's snapshot, or start a snapshot that misses the members which are added while it waits for the lock.
func (o *Outbox) lockBatchWithoutGap(ctx context.Context, tx Execer, name string) (status string, err error) {
	insert := &statement{dialect: MySQL}
	insert.WriteString("INSERT INTO " + o.batches + " (name, status, ended_at) VALUES (")
	insert.param(name, "")
	insert.WriteString(", 'COMPLETED', 0) ON DUPLICATE KEY UPDATE asked = asked")
	if _, err := o.execBatch(ctx, tx, insert); err != nil {
		return "", err
	}
	status, err = o.readLockedBatch(ctx, tx, name)
	if status == "COMPLETED" {
		rename := o.batchStatement("UPDATE ", " SET name = uuid()", name)
		rename.WriteString(" AND ended_at = 0")
		_, err = o.execBatch(ctx, tx, rename)
	}
	return status, err
}

func (o *Outbox) readLockedBatch(ctx context.Context, tx Execer, name string) (status string, err error) {
	query := o.batchStatement("SELECT status FROM ", "", name)
	if o.config.Dialect != SQLite {
		query.WriteString(" FOR UPDATE")
	} else if _, err := o.execBatch(ctx, tx, o.batchStatement("UPDATE ", " SET status = status", name)); err != nil {
		return "", err
	}
	if err := scanRow(ctx, tx, []any{&status}, query); err != nil && !errors.Is(err, sql.ErrNoRows) {
		return "", o.explainBatch(err)
	}
	return status, nil
}

// batchStatement returns a statement for the row of one batch, with the given text around the table's name.
func (o *Outbox) batchStatement(before, after, name string) *statement {
	s := &statement{dialect: o.config.Dialect}
	s.WriteString(before + o.batches + after + " WHERE name = ")
	s.param(name, "")
	return s
}

func (o *Outbox) execBatch(ctx context.Context, tx Execer, s *statement) (rows int64, err error) {
	result, err := tx.ExecContext(ctx, s.String(), s.args...)
	if err == nil {
		rows, err = result.RowsAffected()
	}
	return rows, o.explainBatch(err)
}

// insertBatch checks a batch, and returns the INSERT of its row. The statement affects exactly one row if the name is new.
func (o *Outbox) insertBatch(ctx context.Context, b Batch) (*statement, error) {
	if err := checkBatchName("name", b.Name); err != nil {
		return nil, err
	}
	if b.Parent != "" && b.Then == nil {
		return nil, errors.New("outrider: a batch with a Parent requires Then")
	} else if err := checkBatchName("parent", b.Parent); b.Parent != "" && err != nil {
		return nil, err
	}
	s := &statement{dialect: o.config.Dialect}
	s.WriteString("INSERT INTO " + o.batches + " (name")
	if b.Then != nil {
		s.WriteString(", task_id, task_type, payload, content_type, headers, group_key, priority, parent")
	}
	s.WriteString(") VALUES (")
	if s.param(b.Name, ""); b.Then != nil {
		r, refused := o.taskRow(b.Then, "", o.config.currentTraceparent(ctx))
		if refused = cmp.Or(refused, checkFollower(b.Then)); refused != nil {
			return nil, WithHint(fmt.Errorf("outrider: batch %q: Then.%s %s", b.Name, refused.field, refused.problem), refused.hint)
		}
		var payload any
		if r.Payload != nil {
			payload = r.Payload
		}
		casts := []string{"::uuid", "", "::bytea", "", "::json", "", "::smallint", ""}
		for i, arg := range []any{r.id, r.Type, payload, cmp.Or(r.ContentType, defaultContentType), orNull(r.headers), r.task.Group, int64(r.task.Priority), orNull(b.Parent)} {
			s.WriteString(", ")
			s.param(arg, casts[i])
		}
	}
	if s.dialect == MySQL {
		s.WriteString(")" + onDuplicate)
	} else {
		s.WriteString(") ON CONFLICT DO NOTHING")
	}
	return s, nil
}

func orNull(text string) any {
	if text == "" {
		return nil
	}
	return text
}

// checkFollower refuses the options that could delay a batch's next task, or drop it as a duplicate.
func checkFollower(t *Task) *refusal {
	const problem = "cannot be used for the task that follows a batch"
	switch {
	case t.Unique != "":
		return &refusal{"Unique", problem, "remove it: the task is enqueued only once"}
	case t.Delay != 0:
		return &refusal{"Delay", problem, "remove it, and let the handler enqueue a delayed task"}
	case !t.AvailableAt.IsZero():
		return &refusal{"AvailableAt", problem, "remove it, and let the handler enqueue a delayed task"}
	}
	return nil
}

func checkMember(t *Task, batch string) *refusal {
	if t.MemberKey == "" {
		return nil
	}
	if batch == "" {
		return &refusal{"MemberKey", "requires a batch", "pass the task to AddBatch or AddToBatch as a member"}
	}
	if problem := checkBatchText(t.MemberKey); problem != "" {
		return &refusal{"MemberKey", problem, "use an ID or a hash"}
	}
	return nil
}

func checkBatchName(field, name string) error {
	if problem := checkBatchText(name); problem != "" {
		return fmt.Errorf("outrider: the %s of the batch %s", field, problem)
	}
	return nil
}

// checkBatchText returns the problem of a batch's name or a member's key, or "". MySQL ignores trailing spaces in comparisons.
func checkBatchText(text string) string {
	switch n := utf8.RuneCountInString(text); {
	case n == 0:
		return "is empty"
	case n > maxTaskText:
		return fmt.Sprintf("has %d characters, at most %d are allowed", n, maxTaskText)
	case strings.HasSuffix(text, " "):
		return "ends with a space"
	}
	return checkText(text)
}

// explainBatch adds the command that provides a missing table or privilege. It returns nil for nil.
func (o *Outbox) explainBatch(err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("outrider: access %s: %w", o.batches, err)
	var fix string
	switch code := errorCode(err); {
	case code == "42P01", code == "1146", code == "" && strings.Contains(err.Error(), "no such table"):
		fix = "create or upgrade the task tables: outrider migrate up" + o.migrate
	case privilegeDenied(code):
		fix = "grant the privileges for batches: outrider migrate grants --with batches"
	default:
		return o.explain(err)
	}
	return WithHint(fmt.Errorf("%w: %s", err, fix), fix)
}
