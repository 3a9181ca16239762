package outridertest

import (
	"cmp"
	"database/sql"
	"database/sql/driver"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

var (
	batchStatement = regexp.MustCompile(`^(INSERT INTO|UPDATE) \S*outbox_task_batches\W `)
	batchQuery     = regexp.MustCompile(`^SELECT (.+ FROM \S*outbox_task_batches\W |count\(\*\) FROM .+ WHERE batch = )`)
)

// recordedBatch is a row of outbox_task_batches, with its members. The mutex of the Recorder guards it.
type recordedBatch struct {
	outrider.Batch
	status  string
	members []outrider.Task
}

// has reports whether a batch, which can be nil, has a member with a key.
func (b *recordedBatch) has(key string) bool {
	return b != nil && key != "" && slices.ContainsFunc(b.members, func(t outrider.Task) bool { return t.MemberKey == key })
}

// Batch returns a recorded batch and its members. It fails the test if there is none. The task that
// follows the batch is not among Tasks until RunAll has completed all members.
func (r *Recorder) Batch(name string) (outrider.Batch, []outrider.Task) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	b := r.batch(name)
	if b == nil {
		r.t.Fatalf("no batch has the name %q", name)
		return outrider.Batch{}, nil
	}
	return b.Batch, slices.Clone(b.members)
}

// batch returns nil if no batch has the name.
func (r *Recorder) batch(name any) *recordedBatch {
	if i := slices.IndexFunc(r.batches, func(b *recordedBatch) bool { return b.Name == name }); i >= 0 {
		return r.batches[i]
	}
	return nil
}

func (r *Recorder) add(t outrider.Task, batch string) {
	if r.tasks = append(r.tasks, t); batch != "" {
		r.batch(batch).members = append(r.batch(batch).members, t)
	}
}

func (r *Recorder) execBatch(query string, args []any) (sql.Result, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch b := r.batch(args[0]); {
	case b != nil && b.status == "OPEN" && strings.Contains(query, "'CANCELED'"):
		r.cancelBatch(b)
		return driver.RowsAffected(1), nil
	case b != nil || strings.HasPrefix(query, "UPDATE "):
		return driver.RowsAffected(0), nil
	}
	b := &recordedBatch{status: "OPEN"}
	if b.Name, _ = args[0].(string); len(args) > 1 {
		var then row
		for i, column := range []string{"task_id", "task_type", "payload", "content_type", "headers", "group_key", "priority", "batch"} {
			if err := then.set(column, args[1+i], false); err != nil {
				return nil, err
			}
		}
		b.Then, b.Parent = new(then.task()), then.batch
	}
	r.batches = append(r.batches, b)
	return driver.RowsAffected(1), nil
}

func (r *Recorder) cancelBatch(b *recordedBatch) {
	b.status = "CANCELED"
	r.tasks = slices.DeleteFunc(r.tasks, func(t outrider.Task) bool {
		cancels := r.outcomes[t.ID].State != Completed && slices.ContainsFunc(b.members, func(m outrider.Task) bool { return m.ID == t.ID })
		if cancels {
			r.canceled = append(r.canceled, t)
		}
		return cancels
	})
	for _, child := range r.batches {
		if child.Parent == b.Name && child.status == "OPEN" {
			r.cancelBatch(child)
		}
	}
}

// counts returns the numbers of a batch's members that wait for another batch, and that are pending, running, completed, failed and canceled.
func (r *Recorder) counts(b *recordedBatch) (n [6]int64) {
	for _, child := range r.batches {
		if child.Parent == b.Name && child.status != "COMPLETED" {
			n[0]++
		}
	}
	for _, m := range b.members {
		if slices.ContainsFunc(r.canceled, func(t outrider.Task) bool { return t.ID == m.ID }) {
			n[5]++
		} else {
			n[cmp.Or(map[State]int{Completed: 3, Failed: 4}[r.outcomes[m.ID].State], 1)]++
		}
	}
	return n
}

func (r *Recorder) scanBatch(dest []any, query string, args []any) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	b := r.batch(args[0])
	if b == nil {
		return sql.ErrNoRows
	}
	var then sql.NullString
	if b.Then != nil {
		then = sql.NullString{String: b.Then.ID, Valid: true}
	}
	n := r.counts(b)
	values := []any{b.status, then, n[0], n[1], n[2], n[3], n[4], n[5]}
	if strings.HasPrefix(query, "SELECT task_id") {
		values = values[1:]
	} else if strings.HasPrefix(query, "SELECT count") {
		values = []any{int64(len(slices.DeleteFunc(slices.Clone(args[1:]), func(key any) bool { text, _ := key.(string); return !b.has(text) })))}
	}
	for i, to := range dest {
		reflect.ValueOf(to).Elem().Set(reflect.ValueOf(values[i]))
	}
	return nil
}
