package adopt

import (
	"cmp"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

var expectation = regexp.MustCompile(`(?m)^-- (\w+): (.*)\n`)

// Each file restates the outbox table of a public application, with synthetic rows. Its header
// credits the source and gives the publisher's behavior, model-labelled from the application's code:
// the rows that it sends, how it marks them, and the type, key, topic and origin header of row 15.
// "asks" lists the questions that adopt may ask, in order. An "answer" line answers one of them, or corrects
// an assumption, as a person who knows the publisher would; the others get their default. "to" is the value of --to.
// "file" lists keys that the written file must require or assume.
func TestApplications(t *testing.T) {
	for _, kind := range []string{"postgres", "mysql"} {
		files, err := filepath.Glob("testdata/applications/" + kind + "/*.sql")
		if err != nil || len(files) == 0 {
			t.Fatalf("no tables for %s: %v", kind, err)
		}
		db, dialect := open(t, kind)
		createSeed(t, db)
		for _, file := range files {
			t.Run(strings.TrimSuffix(filepath.Base(file), ".sql"), func(t *testing.T) { checkApplication(t, db, dialect, file) })
		}
	}
}

func execScript(t *testing.T, db *sql.DB, script string) {
	t.Helper()
	for statement := range strings.SplitSeq(strings.TrimSpace(script), ";\n") {
		if _, err := db.Exec(statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
}

// createSeed creates 15 recent rows, of which the first 12 were sent.
func createSeed(t *testing.T, db *sql.DB) {
	t.Helper()
	var rows []string
	for i := 1; i <= 15; i++ {
		created := time.Now().UTC().Add(time.Duration(i-20) * time.Second).Format(time.DateTime)
		rows = append(rows, fmt.Sprintf(`(%d, '{"n":%[1]d}', '%s', null)`, i, created))
	}
	execScript(t, db, "create table seed (i int, body text, created timestamp null, sent timestamp null);\n"+
		"insert into seed values "+strings.Join(rows, ", ")+";\nupdate seed set sent = created + interval '1' second where i <= 12")
}

func checkApplication(t *testing.T, db *sql.DB, dialect outrider.Dialect, file string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	want, answers := map[string]string{}, map[string]string{}
	for _, match := range expectation.FindAllStringSubmatch(string(text), -1) {
		if want[match[1]] = match[2]; match[1] == "answer" {
			key, answer, _ := strings.Cut(match[2], ": ")
			answers[key] = answer
		}
	}
	execScript(t, db, "drop table if exists "+sqldb.For(dialect).Quote(want["table"])+";\n"+expectation.ReplaceAllString(string(text), ""))
	r, err := Infer(t.Context(), db, dialect, want["table"], Facts{HasDestination: want["to"] != ""})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.ConsiderDestination(want["to"]); err != nil {
		t.Fatal(err)
	}
	checkFile(t, *r, answers, strings.Fields(want["file"]))
	checkChoices(t, db, dialect, *r, answers)
	if asked := answerAll(t, r, answers); asked != want["asks"] {
		t.Errorf("adopt asks for %q, want %q", asked, want["asks"])
	}
	for _, key := range slices.Sorted(maps.Keys(answers)) {
		if r.facts.Why[key] == yourAnswer {
			continue
		}
		if assumedText(r, key) == "" {
			t.Errorf("adopt neither asks for nor assumes %s", key)
		} else if err := r.Answer(key, answers[key]); err != nil {
			t.Fatal(err)
		}
		answerAll(t, r, answers)
	}
	for aspect, got := range behavior(t, db, dialect, r) {
		if want[aspect] != "" && got != want[aspect] {
			t.Errorf("%s: got %q; the application has %q", aspect, got, want[aspect])
		}
	}
}

// checkFile requires that the written file mentions some keys, and every question of a dialog.
func checkFile(t *testing.T, dialog Report, answers map[string]string, keys []string) {
	t.Helper()
	file := dialog
	file.AddFollowUps()
	for _, key := range slices.Concat(keys, strings.Fields(answerAll(t, &dialog, answers)), []string{"order"}) {
		if !file.asks(key) && !file.facts.knows(key) && !slices.ContainsFunc(file.Assumptions, func(a Assumption) bool { return a.Key == key }) {
			t.Errorf("the file neither requires nor assumes %s", key)
		}
	}
}

// behavior describes what the relay would do, in the terms of a file's header.
func behavior(t *testing.T, db *sql.DB, dialect outrider.Dialect, r *Report) map[string]string {
	t.Helper()
	p, err := rowstore.PreviewTable(t.Context(), db, dialect, r.Table, 100)
	if err != nil {
		t.Fatal(err)
	}
	var sent []string
	var last outrider.Record
	for _, row := range p.First {
		var payload struct{ N int }
		if err := json.Unmarshal(row.Record.Payload, &payload); err != nil {
			t.Errorf("row %s: %v", row.Record.Row, err)
		}
		if sent = append(sent, fmt.Sprint(payload.N)); payload.N == 15 {
			last = row.Record
		}
	}
	marks := cmp.Or(r.Table.PublishedAt, "nothing")
	if s := r.Table.Status; s != nil {
		marks = s.Column + "=" + s.Published
	}
	return map[string]string{
		"sends": strings.Join(sent, " "), "marks": marks, "type": last.Type, "key": cmp.Or(last.Key, None),
		"topic": cmp.Or(last.Headers["topic"], last.Headers["routing_key"]), "origin": last.Headers["origin"],
	}
}

// checkChoices answers the questions in order, and requires that each choice on the way yields a
// mapping that fits the table.
func checkChoices(t *testing.T, db *sql.DB, dialect outrider.Dialect, r Report, answers map[string]string) {
	t.Helper()
	answerNext := func(r *Report, answers map[string]string) error {
		q, last := r.questions[0], None
		if len(q.Choices) > 0 {
			last = q.Choices[len(q.Choices)-1].Answer
		}
		return r.Answer(q.Key, cmp.Or(answers[q.Key], q.Default, last))
	}
	for len(r.questions) > 0 {
		q := r.questions[0]
		for _, c := range q.Choices {
			other := r
			err := other.Answer(q.Key, c.Answer)
			for err == nil && len(other.questions) > 0 && (other.asksForMarker() || other.asks("status.pending") || other.asks("status.published") || other.Table.Payload == "") {
				err = answerNext(&other, nil)
			}
			if err == nil {
				err = rowstore.Check(t.Context(), db, dialect, other.Table)
			}
			if err != nil {
				t.Errorf("choice %s: %v", c.Mapping, err)
			}
		}
		if err := answerNext(&r, answers); err != nil {
			t.Fatal(err)
		}
	}
}
