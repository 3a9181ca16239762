package mapping

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/usersql"
)

// Validate returns the first error of a Spec that is wrong for any table of a database.
func Validate(spec Spec, d sqldb.Dialect) error {
	// Assume that each mapped column exists and accepts any value.
	t := &Table{Spec: spec.WithDefaults(), Dialect: d, Columns: map[string]*sqldb.Column{}}
	names := t.headerSources()
	if i := slices.Index(names, ""); i >= 0 {
		return fmt.Errorf("header_columns: %q names no column; expected COLUMN or HEADER=COLUMN", t.HeaderColumns[i])
	}
	for _, w := range t.furtherWrites() {
		names = append(names, w.column)
	}
	if names = append(names, t.ID, t.Payload, t.Headers); t.Status != nil {
		names = append(names, t.Status.Column)
	}
	for _, name := range names {
		t.Columns[name] = &sqldb.Column{Name: name, Nullable: true, Unique: true, Class: sqldb.Text}
	}
	c := checker{t}
	_, err := parseExpressions(t)
	return cmp.Or(err, c.status(), c.combinations(), c.furtherColumns(), c.overwrites(), c.content())
}

// ValidateRetention returns the reason why retention cannot work, if it is known without a
// database. erase states whether payloads are to be erased.
func (s *Spec) ValidateRetention(erase bool) error {
	switch {
	case erase && s.Payload == "":
		return outrider.WithHint(errors.New("no payload column is mapped, so there is nothing to erase"), "map payload, or remove the period for payloads")
	case erase && IsExpression(s.Payload):
		return outrider.WithHint(ErrErasedExpression, "map a column as payload, or remove the period for payloads")
	case erase && s.identifies(s.Payload):
		return outrider.WithHint(fmt.Errorf("column %s cannot be erased because it also identifies or orders the event", s.Payload), "remove the period for payloads")
	case s.Status != nil && s.PublishedAt == "" && s.ClaimedAt == "" && s.CreatedAt == "":
		return outrider.WithHint(fmt.Errorf("neither published_at nor created_at is mapped, so the age of the rows of %s is unknown", s.Name),
			"map one of these keys, or remove retention from the source")
	}
	return nil
}

// ErrErasedExpression refuses to erase a payload that is not stored.
var ErrErasedExpression = errors.New("payload is a SQL expression, so there is no column to erase")

// checker compares a Spec with the columns of its table.
type checker struct{ *Table }

// MismatchError reports settings that do not suit a table. Each mistake begins with its key, if it has one.
type MismatchError struct{ Mistakes []error }

func (e *MismatchError) Error() string {
	messages := make([]string, len(e.Mistakes))
	for i, mistake := range e.Mistakes {
		messages[i] = mistake.Error()
	}
	return strings.Join(messages, ";\n") // logs and commands show it on one line
}

func (e *MismatchError) Unwrap() []error { return e.Mistakes }

// mismatch returns a *MismatchError with the errors that are not nil, or nil if there are none.
func mismatch(errs ...error) error {
	if errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil }); len(errs) == 0 {
		return nil
	}
	return &MismatchError{errs}
}

func (c checker) all() error {
	if err := c.columnTypes(); err != nil {
		return mismatch(err)
	}
	return mismatch(c.status(), c.combinations(), c.furtherColumns(), c.generated(), c.overwrites(), c.content(), c.uniqueID())
}

// columnTypes checks that each mapped column exists and has a suitable type.
func (c checker) columnTypes() error {
	type classes = []sqldb.Class
	ids, text, integer := classes{sqldb.Integer, sqldb.Text, sqldb.Binary, sqldb.UUID}, classes{sqldb.Text}, classes{sqldb.Integer}
	times := classes{sqldb.Instant, sqldb.LocalTime, sqldb.Integer}
	if c.Kind() == outrider.SQLite { // it has no type for times
		times = classes{sqldb.LocalTime, sqldb.Integer, sqldb.Text}
	}
	for _, s := range []struct {
		key, name string
		constant  bool // the setting can be =TEXT
		classes   classes
	}{
		{"id", c.ID, false, ids},
		{"event_id", c.EventID, false, ids},
		{"aggregate_type", c.AggregateType, true, nil},
		{"aggregate_id", c.AggregateID, true, nil},
		{"type", c.Type, true, nil},
		{"key", c.Key, false, nil},
		{"topic", c.Topic, true, nil},
		{"payload", c.Payload, false, nil},
		{"content_type", c.ContentType, true, nil},
		{"headers", c.Headers, false, classes{sqldb.Text, sqldb.Other, sqldb.Binary}},
		{"created_at", c.CreatedAt, false, times},
		{"available_at", c.AvailableAt, false, times},
		{"expires_at", c.ExpiresAt, false, times},
		{"published_at", c.PublishedAt, false, times},
		{"next_attempt", c.NextAttempt, false, times},
		{"claimed_at", c.ClaimedAt, false, times},
		{"claimed_by", c.ClaimedBy, false, text},
		{"attempts", c.Attempts, false, integer},
		{"max_attempts", c.MaxAttempts, false, integer},
		{"max_retries", c.MaxRetries, false, integer},
		{"version", c.Version, false, integer},
		{"error", c.Error, false, text},
		{"result", c.Result, false, text},
	} {
		if IsExpression(s.name) && slices.Contains(slices.Concat(c.fields(), c.contents()), Setting{s.key, s.name}) {
			continue
		}
		if err := c.column(s.key, s.name, s.constant, s.classes...); err != nil {
			return err
		}
	}
	for _, name := range c.Order {
		if err := c.column("order", name, false, append(times, sqldb.Text, sqldb.UUID, sqldb.Binary)...); err != nil {
			return err
		}
		if c.Columns[name].AutoUpdated {
			return outrider.WithHint(fmt.Errorf("order: column %s changes on every update of the row, which would reorder events", name), "remove ON UPDATE from the column, or order by another column")
		}
	}
	for _, term := range c.ClaimOrder {
		name, _, _ := ParseClaimTerm(term)
		if name == "" {
			return errors.New("claim_order: a term is empty")
		}
		if column := c.Columns[name]; column != nil && fractionalType.MatchString(column.Type) {
			continue
		}
		if err := c.column("claim_order", name, false, sqldb.Text, sqldb.Integer, sqldb.Binary, sqldb.UUID, sqldb.Instant, sqldb.LocalTime, sqldb.Boolean); err != nil {
			return err
		}
	}
	for _, name := range c.Except {
		if err := c.column("except", name, false); err != nil {
			return err
		}
	}
	for _, name := range slices.DeleteFunc(c.headerSources()[:len(c.HeaderColumns)], IsExpression) {
		if err := c.column("header_columns", name, false); err != nil {
			return err
		}
	}
	return nil
}

var fractionalType = regexp.MustCompile(`^(numeric|decimal|real|double|float)`)

var classNames = map[sqldb.Class]string{
	sqldb.Text: "text", sqldb.Integer: "an integer", sqldb.Binary: "bytes", sqldb.UUID: "a UUID",
	sqldb.Instant: "a timestamp", sqldb.LocalTime: "a timestamp without time zone", sqldb.Boolean: "a boolean",
}

// column checks that a column exists, and has one of the classes if any are given.
func (c checker) column(key, name string, constant bool, classes ...sqldb.Class) error {
	if name == "" || constant && strings.HasPrefix(name, "=") {
		return nil
	}
	if IsExpression(name) {
		return fmt.Errorf("%s: must be a column, not a SQL expression", key)
	}
	column := c.Columns[name]
	if column == nil {
		hint := "check every column name in the mapping; available columns: " + strings.Join(slices.Sorted(maps.Keys(c.Columns)), ", ")
		if constant {
			hint += "; to use a constant instead of a column, prefix it with ="
		}
		switch {
		case key == "order" && c.HasWorkers():
			hint = "order takes column names only; to run tasks by priority, set claim_order: [COLUMN desc]; " + hint
		case key == "order":
			hint = "order takes column names only: the relay sends oldest first, and cannot send newest first or by priority; " + hint
		case key == "claim_order":
			hint = "write each term as COLUMN [asc|desc] [nulls first|nulls last]; " + hint
		}
		return outrider.WithHint(fmt.Errorf("%s: column %q does not exist", key, name), hint)
	}
	if len(classes) == 0 || slices.Contains(classes, column.Class) {
		return nil
	}
	var want []string
	for _, class := range classes {
		if n := classNames[class]; n != "" {
			want = append(want, n)
		}
	}
	return fmt.Errorf("%s: column %s has type %s; expected %s", key, name, column.Type, strings.Join(want, " or "))
}

// generated refuses a generated column that the relay must write. Every event would be sent without end.
func (c checker) generated() error {
	for _, w := range c.Written() {
		if column := c.Columns[w.Column]; column != nil && column.Generated {
			return outrider.WithHint(fmt.Errorf("%s: column %s is generated, and cannot be written", w.Key, w.Column), "map the column that it is generated from")
		}
	}
	return nil
}

// overwrites refuses a mapping that writes a column which identifies, orders or makes up the event.
func (c checker) overwrites() error {
	data := []Setting{
		{"id", c.ID}, {"event_id", c.EventID}, {"key", c.Key}, {"aggregate_id", c.AggregateID}, {"aggregate_type", c.AggregateType},
		{"type", c.Type}, {"payload", c.Payload}, {"content_type", c.ContentType}, {"headers", c.Headers}, {"created_at", c.CreatedAt},
		{"topic", c.Topic}, {"max_attempts", c.MaxAttempts}, {"max_retries", c.MaxRetries},
	}
	for _, name := range c.Order {
		data = append(data, Setting{"order", name})
	}
	written := c.Written()
	if c.MarksClaims() || c.HasFailedStatus() { // also with ByDelete
		written = append(written, Setting{"status.column", c.Status.Column})
	}
	for _, w := range written {
		for _, d := range data {
			if IsExpression(d.Column) && slices.Contains(c.sql.columnsOf(d.Column), w.Column) {
				return &usersql.Error{Key: d.Key, Err: fmt.Errorf("reads column %s, which the relay writes as %s, so a message would change between attempts; "+
					"replace it with the value that it has while the row is pending", w.Column, w.Key)}
			}
			if w.Column == d.Column {
				return outrider.WithHint(fmt.Errorf("%s: column %s would be overwritten, but it is also mapped as %s", w.Key, w.Column, d.Key),
					"if the column holds the application's data, remove "+w.Key+" from the mapping; otherwise map another column as "+d.Key)
			}
		}
	}
	return nil
}

// uniqueID refuses an ID that several rows can have. Marking one as sent would mark them all.
func (c checker) uniqueID() error {
	if column := c.Columns[c.ID]; column != nil && !column.Unique {
		return outrider.WithHint(fmt.Errorf("id: column %s has no unique constraint", c.ID), "map a column that has a single-column primary key or unique index")
	}
	return nil
}

// status checks that the status values are distinct and fit the column.
func (c checker) status() error {
	s := c.Status
	if s == nil {
		if len(c.AlsoPending)+len(c.IgnoreStatus) > 0 {
			return errors.New("ignore_status and AlsoPending require a status column")
		}
		return nil
	}
	if err := c.column("status.column", s.Column, false); err != nil {
		return err
	}
	type setting struct{ key, value string }
	settings := []setting{{"status.pending", s.Pending}, {"status.publishing", s.Publishing}, {"status.published", s.Published}, {"status.failed", s.Failed}}
	settings = slices.DeleteFunc(settings, func(w setting) bool { return w.value == "" || w.key == "status.published" && c.IsAbsentStatus(w.value) })
	for _, value := range c.AlsoPending {
		settings = append(settings, setting{"status.pending", value})
	}
	for _, value := range c.IgnoreStatus {
		settings = append(settings, setting{"ignore_status", value})
	}
	if slices.Contains(c.AlsoPending, s.Discarded) && c.HasDiscardedStatus() {
		return fmt.Errorf("status.pending: %q is also status.discarded", s.Discarded)
	}
	column, seen := c.Columns[s.Column], map[string]string{}
	for _, w := range settings {
		if err := valueFits(w.key, column, w.value); err != nil {
			return err
		}
		if seen[w.value] != "" {
			return fmt.Errorf("%s: %q is already used for %s; a value can have only one meaning, so remove it from one of them", w.key, w.value, seen[w.value])
		}
		seen[w.value] = strings.TrimPrefix(w.key, "status.")
	}
	return nil
}

// valueFits checks that a column can hold a constant. "NULL" stands for SQL NULL.
func valueFits(key string, column *sqldb.Column, value string) error {
	switch null := value == "NULL"; {
	case null && !column.Nullable:
		return fmt.Errorf("%s: column %s cannot be NULL", key, column.Name)
	case !null && len(column.EnumValues) > 0 && !slices.Contains(column.EnumValues, value):
		return outrider.WithHint(fmt.Errorf("%s: %q is not a valid value for column %s", key, value, column.Name), "use one of: "+strings.Join(column.EnumValues, ", "))
	case !null && column.Length > 0 && len([]rune(value)) > column.Length:
		return fmt.Errorf("%s: %q does not fit column %s of type %s", key, value, column.Name, column.Type)
	case !null && (column.Class == sqldb.Integer || column.Class == sqldb.Boolean) && !isNumber(value) && value != "true" && value != "false":
		return fmt.Errorf("%s: %q is not a valid value for column %s of type %s", key, value, column.Name, column.Type)
	}
	return nil
}

func isNumber(s string) bool {
	return s != "" && strings.Trim(strings.TrimPrefix(s, "-"), "0123456789") == ""
}

// combinations refuses settings that contradict or depend on each other.
func (c checker) combinations() error {
	switch {
	case (c.ClaimedBy != "" || c.ClaimedAt != "") && !c.MarksClaims():
		return errors.New("claimed_by and claimed_at require status.publishing, the status value of a claimed row")
	case c.Delivered == ByMark && c.Status == nil && c.PublishedAt == "":
		return outrider.WithHint(errors.New("delivered: no column is mapped to mark a row as delivered"), "map status or published_at, or set delivered to delete or note")
	case c.Delivered == ByNote && c.Kind() == outrider.MySQL && c.Columns[c.ID].Length > 255:
		return fmt.Errorf("delivered: note supports ids of up to 255 characters, but column %s has type %s", c.ID, c.Columns[c.ID].Type)
	case c.Delivered == ByNote && c.Status != nil:
		return outrider.WithHint(errors.New("delivered: note requires a table without a status"), "set delivered to mark or delete")
	case c.NoPayload && c.Payload != "" && !IsExpression(c.Payload):
		return errors.New("no_payload: cannot be combined with payload")
	case c.Unordered && c.Key != "":
		return errors.New("unordered: cannot be combined with key")
	case c.MaxAttempts != "" && c.MaxRetries != "":
		return errors.New("max_retries: cannot be combined with max_attempts")
	case c.OnUpdateZone != "" && c.Kind() != outrider.MySQL:
		return errors.New("on_update_zone: applies only to MySQL and MariaDB; remove it")
	case !slices.Contains([]string{"", deleteOutside, keepOutside}, c.OutsideWhere):
		return fmt.Errorf("outside_where: %q is not delete or keep", c.OutsideWhere)
	case c.OutsideWhere != "" && c.Where == "":
		return errors.New("outside_where: has no effect without where; remove it")
	case c.MinAge < 0:
		return errors.New("min_age: cannot be negative")
	case c.MinAge > 0 && c.CreatedAt == "":
		return errors.New("min_age: requires created_at, the column with the row's creation time")
	case c.CountsClaims() && c.Attempts != "" && !c.MarksClaims():
		return errors.New("attempts_count: claims requires status.publishing; set it, or use attempts_count: failures")
	}
	return nil
}

// content refuses payload and header columns whose content cannot be read.
func (c checker) content() error {
	if !slices.Contains([]string{"", "auto", "read", "none"}, c.LargeObjects) {
		return fmt.Errorf("large_objects: %q is not auto, read or none", c.LargeObjects)
	}
	if c.LargeObjects == "read" && c.Kind() != outrider.Postgres {
		return outrider.WithHint(errors.New("large_objects: only PostgreSQL has large objects"), "remove the setting")
	}
	for _, name := range []string{c.Payload, c.Headers} {
		if column := c.Columns[name]; column != nil && (column.BaseType == "oid[]" || column.BaseType == "lo[]") {
			return outrider.WithHint(fmt.Errorf("column %s is an array of large object references", name), "map a column that holds the content or a single reference")
		}
	}
	for _, h := range c.HeaderColumns {
		switch header, _ := splitHeader(h); {
		case IsExpression(h):
			return errors.New("header_columns: a SQL expression needs a header name")
		case header == topicHeader && c.Topic != "":
			return errors.New("topic: header_columns also sets the header topic; remove one of them")
		}
	}
	for _, name := range c.headerSources() {
		if column := c.Columns[name]; column != nil && column.BaseType == "oid" && c.LargeObjects != "none" {
			return outrider.WithHint(fmt.Errorf("header_columns: column %s holds large object references", name), "remove it, or set large_objects: none to send the number")
		}
	}
	return nil
}
