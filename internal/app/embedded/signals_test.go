package embedded

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestIdlePoll(t *testing.T) {
	t.Parallel()
	const withKey = `sources: [{name: s, postgres: {idle_poll: 3s}}]`
	const twoDatabases = `{sources: [{name: a}, {name: b, postgres: {dsn: "postgres://dev@laptop/dev"}}], destinations: [{name: d, source: b, log: {}}]}`
	for name, c := range map[string]struct{ mode, signals, property, file, want string }{
		"own tables":       {modeRun, "true", "", "", "1s"},
		"no offer":         {modeRun, "", "", "", "25ms"},
		"file":             {modeRun, "true", "", withKey, "3s"},
		"property":         {modeRun, "true", "40ms", withKey, "40ms"},
		"adopted and own":  {modeRun, "true", "", ownTable, "25ms 1s"},
		"another database": {modeRun, "true", "", twoDatabases, "1s 25ms"},
		"printed":          {modePrint, "true", "", "", "25ms"},
		"printed property": {modePrint, "true", "2s", "", "2s"},
		"test with a file": {modeTest, "true", "", withKey, "25ms"},
		"test, property":   {modeTest, "true", "2s", "", "25ms"},
	} {
		s := application()
		s.Mode, s.FileText, s.Properties = c.mode, c.file, map[string]string{signalsProperty: c.signals}
		if c.property != "" {
			s.Properties[idlePollProperty] = c.property
		}
		files := &certificateFiles{onlyNames: true}
		draft, err := configure(s, files, &login{files: files}, func(string) {})
		if err != nil {
			t.Fatal(name, err)
		}
		parsed, err := draft.Parse()
		if err != nil {
			t.Fatal(name, err)
		}
		var got []string
		for _, source := range parsed.Sources {
			got = append(got, source.Postgres.IdlePoll.String())
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}

var insertInto = map[string]string{
	"events": `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '1', 'Placed', '{}')`,
	"tasks":  `insert into outbox_tasks (task_type) values ('Job')`,
}

// deliveryLine matches the call of a task, or an event that the log destination has written.
var deliveryLine = regexp.MustCompile(`(?m)^task |^.*"Placed"`)

func TestSignalsDeliverWithoutPolls(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ dialect, block string }{
		"PostgreSQL":   {"postgres", "postgres: {"},
		"MySQL rows":   {"mysql", "mysql: {"},
		"MySQL stream": {"mysql", "mysql: {layout: stream, "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, c.dialect)
			settings := Settings{Tasks: &Tasks{Handlers: []Handler{{Type: "Job"}}}, Properties: map[string]string{signalsProperty: "true"},
				FileText: `{sources: [{name: s, ` + c.block + `busy_poll: 1m, idle_poll: 10m}}],
  relay: {safety_poll: 1h, due_poll: 1h}, workers: [{name: w, poll: 1h}], destinations: [{name: d, log: {}}]}`}
			in := s.launch(settings, func(_ *instance, call parentCall) taskcall.Outcome { return s.accept(call) })
			in.await("signals \n")
			tables, sent := slices.Repeat([]string{"tasks", "events"}, 8), 0
			testkit.Until(t, "each row is delivered before the next is written", func() bool { // polls would need eight minutes
				received := len(deliveryLine.FindAllString(in.text(), -1))
				if received == sent && sent < len(tables) {
					s.exec(insertInto[tables[sent]])
					in.send(request{Committed: tables[sent]})
					sent++
				}
				return received == len(tables)
			})
			in.shutDown()
		})
	}
}
