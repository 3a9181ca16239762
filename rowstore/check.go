package rowstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

// check finds what the table is not as it was said to be.
func (e *events) check() error {
	t := e.Table
	kinds := []struct {
		what    string
		name    string
		fixed   bool // may be =TEXT
		classes []class
	}{
		{"id", t.ID, false, []class{integer, texts, binaries, uuids}},
		{"event_id", t.EventID, false, []class{integer, texts, binaries, uuids}},
		{"aggregate_type", t.AggregateType, true, nil},
		{"aggregate_id", t.AggregateID, true, nil},
		{"type", t.Type, true, nil},
		{"key", t.Key, false, nil},
		{"payload", t.Payload, false, nil},
		{"content_type", t.ContentType, true, nil},
		{"headers", t.Headers, false, []class{texts, others, binaries}},
		{"created_at", t.CreatedAt, false, e.times()},
		{"available_at", t.AvailableAt, false, e.times()},
		{"published_at", t.PublishedAt, false, e.times()},
		{"next_attempt", t.NextAttempt, false, e.times()},
		{"claimed_at", t.ClaimedAt, false, e.times()},
		{"claimed_by", t.ClaimedBy, false, []class{texts}},
		{"attempts", t.Attempts, false, []class{integer}},
		{"version", t.Version, false, []class{integer}},
		{"error", t.Error, false, []class{texts}},
		{"result", t.Result, false, []class{texts}},
	}
	for _, k := range kinds {
		if err := e.checkColumn(k.what, k.name, k.fixed, k.classes); err != nil {
			return err
		}
	}
	for _, name := range t.Order {
		if err := e.checkColumn("order", name, false, append(e.times(), texts, uuids, binaries)); err != nil {
			return err
		}
		if e.columns[name].Touched {
			return outrider.WithHint(fmt.Errorf("order: column %s changes on every update of the row, which would reorder events", name), "remove ON UPDATE from the column, or order by another column")
		}
	}
	for _, term := range t.ClaimOrder {
		column, _, _ := cutClaim(term)
		if column == "" {
			return errors.New("ClaimOrder: a term is empty")
		}
		if err := e.checkColumn("ClaimOrder", column, false, []class{texts, integer, binaries, uuids, instants, naives, booleans}); err != nil {
			return err
		}
	}
	for _, name := range t.Except {
		if err := e.checkColumn("except", name, false, nil); err != nil {
			return err
		}
	}
	for _, h := range t.HeaderColumns {
		_, column, _ := cutHeader(h)
		if err := e.checkColumn("header_columns", column, false, nil); err != nil {
			return err
		}
	}
	return errors.Join(e.checkStatus(), e.checkTogether(), e.checkWritten(), e.checkOverwritten(), e.checkContent(), e.checkUnique())
}

// checkWritten finds columns that the relay is to write and cannot: each event would be sent
// again and again.
func (e *events) checkWritten() error {
	for _, w := range e.written() {
		if c := e.columns[w[1]]; c != nil && c.Generated {
			return outrider.WithHint(fmt.Errorf("%s: column %s is generated, and cannot be written", w[0], w[1]), "map the column that it is generated from")
		}
	}
	return nil
}

// checkOverwritten refuses a mapping that writes a column which identifies, orders or makes up
// the event.
func (e *events) checkOverwritten() error {
	data := [][2]string{
		{"id", e.ID}, {"event_id", e.EventID}, {"key", e.Key}, {"aggregate_id", e.AggregateID}, {"aggregate_type", e.AggregateType},
		{"type", e.Type}, {"payload", e.Payload}, {"content_type", e.ContentType}, {"headers", e.Headers}, {"created_at", e.CreatedAt},
	}
	for _, name := range e.Order {
		data = append(data, [2]string{"order", name})
	}
	written := e.written()
	if s := e.Status; s != nil && (s.Publishing != "" || s.Failed != "") { // also with delivered: delete
		written = append(written, [2]string{"status.column", s.Column})
	}
	for _, w := range written {
		for _, d := range data {
			if w[1] != "" && w[1] == d[1] {
				return outrider.WithHint(fmt.Errorf("%s: column %s would be overwritten, but it is also mapped as %s", w[0], w[1], d[0]),
					"if the column holds the application's data, remove "+w[0]+" from the mapping; otherwise map another column as "+d[0])
			}
		}
	}
	return nil
}

// mayWrite finds out whether the relay may write what it has to, before an event is sent: else
// that would happen again and again.
func (e *events) mayWrite(ctx context.Context, d *db) error {
	var set []string
	for _, w := range e.written() {
		if w[1] != "" {
			set = append(set, e.col(w[1])+` = `+e.col(w[1]))
		}
	}
	statement := `update ` + e.table + ` set ` + strings.Join(set, `, `)
	if e.Delivered == byDelete {
		statement = `delete from ` + e.table
	} else if len(set) == 0 {
		return nil
	}
	if err := d.rows(ctx, func(*sql.Rows) error { return nil }, `explain `+statement+` where 1 = 0`); err != nil {
		err = fmt.Errorf("the relay cannot write to table %s: %w", e.Name, err)
		if strings.Contains(err.Error(), "denied") { // and not a lock that somebody holds
			err = outrider.WithHint(err, "grant SELECT and UPDATE on the table; delivered: delete also requires DELETE")
		}
		return err
	}
	return nil
}

// written are the columns that a relay writes to, with their names in the mapping.
func (e *events) written() [][2]string {
	written := [][2]string{
		{"published_at", e.PublishedAt}, {"attempts", e.Attempts}, {"error", e.Error}, {"result", e.Result}, {"next_attempt", e.NextAttempt},
		{"claimed_by", e.ClaimedBy}, {"claimed_at", e.ClaimedAt}, {"version", e.Version},
	}
	if e.Status != nil && e.Delivered != byDelete {
		written = append(written, [2]string{"status.column", e.Status.Column})
	}
	return written
}

// checkUnique sees that the id means one row: what is written to one that was sent would
// reach others that were not.
func (e *events) checkUnique() error {
	if c := e.columns[e.ID]; c != nil && !c.Unique {
		return outrider.WithHint(fmt.Errorf("id: column %s has no unique constraint", e.ID), "map a column that has a single-column primary key or unique index")
	}
	return nil
}

// times are the classes that hold one. SQLite has no type for them.
func (e *events) times() []class {
	if e.kind == outrider.SQLite {
		return []class{naives, integer, texts}
	}
	return []class{instants, naives, integer}
}

var classNames = map[class]string{
	texts: "text", integer: "an integer", binaries: "bytes", uuids: "a UUID", instants: "a timestamp", naives: "a timestamp without time zone", booleans: "a boolean",
}

func (e *events) checkColumn(what, name string, fixed bool, classes []class) error {
	if name == "" || fixed && strings.HasPrefix(name, "=") {
		return nil
	}
	c := e.columns[name]
	if c == nil {
		names := make([]string, 0, len(e.columns))
		for n := range e.columns {
			names = append(names, n)
		}
		slices.Sort(names)
		hint := "available columns: " + strings.Join(names, ", ")
		if fixed {
			hint += "; to use a constant instead of a column, prefix it with ="
		}
		return outrider.WithHint(fmt.Errorf("%s: column %q does not exist", what, name), hint)
	}
	if len(classes) > 0 && !slices.Contains(classes, c.class) {
		var want []string
		for _, k := range classes {
			if n := classNames[k]; n != "" {
				want = append(want, n)
			}
		}
		return fmt.Errorf("%s: column %s has type %s; expected %s", what, name, c.Type, strings.Join(want, " or "))
	}
	return nil
}

// checkStatus looks for words that the status cannot be.
func (e *events) checkStatus() error {
	s := e.Status
	if s == nil {
		if len(e.AlsoPending)+len(e.IgnoreStatus) > 0 {
			return errors.New("ignore_status and AlsoPending require a status column")
		}
		return nil
	}
	if err := e.checkColumn("status.column", s.Column, false, nil); err != nil {
		return err
	}
	c := e.columns[s.Column]
	seen := map[string]string{}
	type setting struct{ what, word string }
	settings := []setting{{"status.pending", s.Pending}, {"status.publishing", s.Publishing}, {"status.published", s.Published}, {"status.failed", s.Failed}}
	settings = slices.DeleteFunc(settings, func(w setting) bool { return w.word == "" })
	for _, value := range e.AlsoPending {
		settings = append(settings, setting{"status.pending", value})
	}
	for _, value := range e.IgnoreStatus {
		settings = append(settings, setting{"ignore_status", value})
	}
	if slices.Contains(e.AlsoPending, s.Discarded) && s.Discarded != s.Published {
		return fmt.Errorf("status.pending: %q is also status.discarded", s.Discarded)
	}
	for _, w := range settings {
		switch {
		case w.word == "NULL" && !c.Null:
			return fmt.Errorf("%s: column %s cannot be NULL", w.what, s.Column)
		case w.word != "NULL" && len(c.Words) > 0 && !slices.Contains(c.Words, w.word):
			return outrider.WithHint(fmt.Errorf("%s: %q is not a valid value for column %s", w.what, w.word, s.Column), "use one of: "+strings.Join(c.Words, ", "))
		case w.word != "NULL" && c.Length > 0 && len([]rune(w.word)) > c.Length:
			return fmt.Errorf("%s: %q does not fit column %s of type %s", w.what, w.word, s.Column, c.Type)
		case w.word != "NULL" && (c.class == integer || c.class == booleans) && !isNumber(w.word) && w.word != "true" && w.word != "false":
			return fmt.Errorf("%s: %q is not a valid value for column %s of type %s", w.what, w.word, s.Column, c.Type)
		case seen[w.word] != "":
			return fmt.Errorf("%s: %q is already used for %s", w.what, w.word, seen[w.word])
		}
		seen[w.word] = strings.TrimPrefix(w.what, "status.")
	}
	return nil
}

func isNumber(s string) bool {
	return s != "" && strings.Trim(strings.TrimPrefix(s, "-"), "0123456789") == ""
}

// checkTogether finds what does not go together.
func (e *events) checkTogether() error {
	t := e.Table
	publishing := t.Status != nil && t.Status.Publishing != ""
	switch {
	case (t.ClaimedBy != "" || t.ClaimedAt != "") && !publishing:
		return errors.New("claimed_by and claimed_at require status.publishing, the status value of a claimed row")
	case t.Delivered == byMark && t.Status == nil && t.PublishedAt == "":
		return outrider.WithHint(errors.New("delivered: no column is mapped to mark a row as delivered"), "map status or published_at, or set delivered to delete or note")
	case t.Delivered == byNote && e.kind == outrider.MySQL && e.columns[t.ID].Length > 255:
		return fmt.Errorf("delivered: note supports ids of up to 255 characters, but column %s has type %s", t.ID, e.columns[t.ID].Type)
	case t.Delivered == byNote && t.Status != nil:
		return outrider.WithHint(errors.New("delivered: note requires a table without a status"), "set delivered to mark or delete")
	case t.NoPayload && t.Payload != "":
		return errors.New("no_payload: cannot be combined with payload")
	case t.Unordered && (t.Key != "" || len(t.Order) > 0):
		return errors.New("unordered: cannot be combined with key or order")
	case t.AttemptsCount == "claims" && t.Attempts != "" && !publishing:
		return errors.New("attempts_count: claims requires status.publishing; set it, or use attempts_count: failures")
	}
	return nil
}
