package outrider

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/vectors"
)

// statementLog records statements, and returns a fixed result.
type statementLog struct {
	queries  []string
	args     [][]any
	affected int64
	err      error
}

func (l *statementLog) ExecContext(_ context.Context, query string, args ...any) (sql.Result, error) {
	l.queries, l.args = append(l.queries, query), append(l.args, args)
	return driver.RowsAffected(l.affected), l.err
}

type vectorConfig struct {
	Dialect, Schema, Payload                                string
	MaxPayload, MaxKey, MaxType, MaxHeaders, MaxHeaderBytes int
}

func (v vectorConfig) config() Config {
	return Config{
		Dialect: map[string]Dialect{"postgres": Postgres, "mysql": MySQL}[v.Dialect], Payload: map[string]PayloadKind{"json": PayloadJSON}[v.Payload],
		Schema: v.Schema, MaxPayload: v.MaxPayload, MaxKey: v.MaxKey, MaxType: v.MaxType, MaxHeaders: v.MaxHeaders, MaxHeaderBytes: v.MaxHeaderBytes,
	}
}

// vectorRow is an event or a task.
type vectorRow struct {
	ID, SchemaVersion, Traceparent                                string
	AggregateType, AggregateID, Type, Key, ContentType, UniqueKey vectors.Text
	Group, MemberKey                                              vectors.Text
	Priority                                                      int
	Payload                                                       *vectors.Text
	Headers                                                       map[string]vectors.Text
	Unordered, Once                                               bool
	DelayMicros                                                   int64
	AvailableAt                                                   time.Time
}

func (v vectorRow) event() Event {
	e := Event{
		ID: v.ID, AggregateType: string(v.AggregateType), AggregateID: string(v.AggregateID), Type: string(v.Type), Key: string(v.Key),
		Unordered: v.Unordered, ContentType: string(v.ContentType), Traceparent: v.Traceparent, Headers: map[string]string{},
		Delay: time.Duration(v.DelayMicros) * time.Microsecond, AvailableAt: v.AvailableAt,
	}
	if v.Payload != nil {
		e.Payload = []byte(*v.Payload)
	}
	for name, value := range v.Headers {
		e.Headers[name] = string(value)
	}
	return e
}

func (v vectorRow) task() Task {
	e := v.event()
	task := Task{ID: e.ID, Type: e.Type, Payload: e.Payload, ContentType: e.ContentType, Headers: e.Headers, Traceparent: e.Traceparent,
		Unique: string(v.UniqueKey), Once: v.Once, Delay: e.Delay, AvailableAt: e.AvailableAt, Group: string(v.Group), Priority: v.Priority,
		MemberKey: string(v.MemberKey)}
	if v.SchemaVersion != "" {
		task = task.WithSchemaVersion(v.SchemaVersion)
	}
	return task
}

type vectorInput struct {
	Name          string
	Config        vectorConfig
	Events, Tasks []vectorRow
}

func (v vectorInput) enqueue(t *testing.T, db Execer) error {
	t.Helper()
	o := newOutbox(t, v.Config.config())
	var events []Event
	for _, row := range v.Events {
		e := row.event()
		if row.SchemaVersion != "" {
			e = e.WithSchemaVersion(row.SchemaVersion)
		}
		events = append(events, e)
	}
	var tasks []Task
	for _, row := range v.Tasks {
		tasks = append(tasks, row.task())
	}
	_, err := o.AddTasks(t.Context(), db, tasks...)
	return errors.Join(err, o.Add(t.Context(), db, events...))
}

// vectorArg converts an argument to the decoded form of its vector.
func vectorArg(t *testing.T, arg, want any) (converted any) {
	t.Helper()
	switch v := arg.(type) {
	case []byte:
		arg = map[string][]byte{"base64": v}
	case time.Time:
		arg = map[string]string{"time": v.Format("2006-01-02T15:04:05.000Z07:00")}
	case string:
		if form, _ := want.(map[string]any); form["json"] != nil {
			arg = map[string]json.RawMessage{"json": json.RawMessage(v)}
		}
	}
	data, err := json.Marshal(arg)
	if err = errors.Join(err, json.Unmarshal(data, &converted)); err != nil {
		t.Fatal(err)
	}
	return converted
}

func TestStatementVectors(t *testing.T) {
	t.Parallel()
	file := vectors.Load[struct {
		Cases []struct {
			vectorInput
			SQL  string
			Args []any
		}
		Splits []struct {
			vectorInput
			Event vectorRow
			Count int
			Rows  []int
		}
		Added []struct {
			Dialect      string
			Tasks, Added int
			RowsAffected int64
		}
	}](t, ".", "statements.json")
	for _, c := range file.Cases {
		db := &statementLog{}
		if err := c.enqueue(t, db); err != nil || !slices.Equal(db.queries, []string{c.SQL}) || len(db.args[0]) != len(c.Args) {
			t.Fatalf("%s: error %v\n got %q\nwant %q", c.Name, err, db.queries, c.SQL)
		}
		for i, want := range c.Args {
			if got := vectorArg(t, db.args[0][i], want); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: argument %d is %#v, want %#v", c.Name, i+1, got, want)
			}
		}
	}
	for _, c := range file.Splits {
		db := &statementLog{}
		c.Events = slices.Repeat([]vectorRow{c.Event}, c.Count)
		err := c.enqueue(t, db)
		var rows []int
		for _, query := range db.queries {
			rows = append(rows, strings.Count(query, "), (")+1)
		}
		if err != nil || !slices.Equal(rows, c.Rows) {
			t.Errorf("%s: got %v, %v; want %v", c.Name, rows, err, c.Rows)
		}
	}
	for _, c := range file.Added {
		o := newOutbox(t, vectorConfig{Dialect: c.Dialect}.config())
		added, err := o.AddTasks(t.Context(), &statementLog{affected: c.RowsAffected}, slices.Repeat([]Task{{Type: "T", Unique: "k"}}, c.Tasks)...)
		if err != nil || added != c.Added {
			t.Errorf("%+v: got %d, %v", c, added, err)
		}
	}
}

func TestLimitVectors(t *testing.T) {
	t.Parallel()
	file := vectors.Load[struct {
		Defaults        vectorConfig
		ReservedHeaders []string
		Cases           []struct {
			vectorInput
			Refused      *EventError
			AcceptedInGo bool
		}
		Configs []struct {
			vectorInput
			Refused string
		}
	}](t, ".", "limits.json")
	if file.Defaults.config().withDefaults() != (Config{}).withDefaults() || !slices.Equal(file.ReservedHeaders, reservedHeaders) {
		t.Errorf("the defaults or the reserved headers differ: %+v, %v", file.Defaults, file.ReservedHeaders)
	}
	for _, c := range file.Cases {
		db := &statementLog{}
		err := c.enqueue(t, db)
		if c.Refused == nil || c.AcceptedInGo {
			if err != nil || len(db.queries) != 1 {
				t.Errorf("%s: %d statements, error %v", c.Name, len(db.queries), err)
			}
			continue
		}
		var got *EventError
		if !errors.As(err, &got) || len(db.queries) > 0 {
			t.Errorf("%s: %d statements, error %v", c.Name, len(db.queries), err)
			continue
		}
		field, _, _ := strings.Cut(got.Field, "[")
		if got.Index != c.Refused.Index || !strings.EqualFold(field, strings.Replace(c.Refused.Field, "uniqueKey", "Unique", 1)) {
			t.Errorf("%s: got %v, want a refusal of %s", c.Name, err, c.Refused.Field)
		}
	}
	for _, c := range file.Configs {
		_, err := New(c.Config.config())
		if (err != nil) != (c.Refused != "") || err != nil && !strings.Contains(strings.ToLower(err.Error()), strings.ToLower("Config."+c.Refused)) {
			t.Errorf("%s: got %v", c.Name, err)
		}
	}
}

func TestIDVectors(t *testing.T) {
	t.Parallel()
	file := vectors.Load[struct {
		Pattern  *regexp.Regexp
		Valid    []struct{ Input, ID string }
		Invalid  []string
		Sequence []struct {
			UnixMillis int64
			Prefix     string
		}
	}](t, ".", "ids.json")
	for _, c := range file.Valid {
		if id, err := ParseID(c.Input); id != c.ID {
			t.Errorf("%s: got %q, %v", c.Input, id, err)
		}
	}
	for _, input := range file.Invalid {
		if _, err := ParseID(input); err == nil {
			t.Errorf("%q is accepted", input)
		}
	}
	var source idSource
	for _, c := range file.Sequence {
		if id := source.next(time.UnixMilli(c.UnixMillis)); !strings.HasPrefix(id, c.Prefix) || !file.Pattern.MatchString(id) {
			t.Errorf("%+v: got %s", c, id)
		}
	}
}

func TestSchemaSetting(t *testing.T) {
	t.Parallel()
	o := newOutbox(t, Config{Dialect: Postgres, Schema: "jobs", Table: "app.events"})
	db := &statementLog{err: stateError("42P01")}
	if err := o.Add(t.Context(), db, placed()); err == nil || !strings.Contains(db.queries[0], ` "app"."events" `) {
		t.Errorf("a qualified table must keep its schema: %v, %v", db.queries, err)
	}
	_, err := o.AddTasks(t.Context(), db, Task{Type: "T"})
	if err == nil || !strings.Contains(err.Error(), "outrider migrate up --set tasks --schema jobs") {
		t.Errorf("the error does not name the command: %v", err)
	}
}
