package verify

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/storekit/observed"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
)

func TestFindingsShowNoMaskedValue(t *testing.T) {
	t.Parallel()
	for _, mask := range []ops.Mask{{Fields: []string{"email"}}, {Headers: []string{"tenant"}}} {
		row := &observed.Row{State: observed.Delivered, Values: map[string]string{"copy": "sent to Secret_7", "kind": "order"}}
		row.Record.Payload, row.Record.Headers = []byte(`{"email":"Secret_7"}`), map[string]string{"tenant": "Secret_7"}
		row.Err = errors.New("key: " + errtext.ExpressionFailed + ": invalid input Secret_7")
		e := evidence{shown: display{mask: mask}}.at(second(1), []*history{newHistory(row, created, second(0))})
		e.shown.secrets = e.shown.secretsOf(e.all)

		r := Report{Notes: []string{e.shown.value(row, "copy"), e.shown.value(row, "kind")}}
		for _, kind := range []messages.Kind{messages.Key, messages.Body, messages.BodyBytes, messages.Header} {
			r.add(true, nil, e.shown.difference(messages.Difference{Kind: kind, Header: "data", Mapping: "secret a", Publisher: "secret b"}))
		}
		r.add(true, nil, e.shown.difference(messages.Difference{Kind: messages.Target, Mapping: "events", Publisher: "events.secret-7",
			Fix: messages.Fix{Key: "to", Value: "events.secret-7"}}))
		surplus := messages.Surplus{Messages: 1, Position: "events.secret-7/0@1", Excerpt: "secret c"}
		e.judgeUnexplained(&r, &messages.Report{Counted: true, Unexplained: surplus, Copies: surplus}, 0)
		e.judgeUnreadable(&r)

		out, err := json.Marshal(r)
		if err != nil || strings.Contains(strings.ToLower(string(out)), "secret") || len(r.Undecided) != 2 {
			t.Errorf("%+v: got %s, %v", mask, out, err)
		}
		for _, want := range []string{`"order"`, "mapping events,", `"table.key"`} {
			if !strings.Contains(string(out), want) {
				t.Errorf("%+v: %s lacks %s", mask, out, want)
			}
		}
	}
}

func TestOverwrittenEventColumns(t *testing.T) {
	t.Parallel()
	var l timeline
	for range enough {
		l.row(created, "0 status=NEW body=x", "1 status=SENT body=")
	}
	for _, c := range []struct {
		payload string
		erases  bool
		key     string // of the difference; without one, there must be a note
	}{
		{"body", false, "retention.payloads"},
		{"body", true, ""},
		{rowstore.SQL("body ->> 'v'"), false, ""},
		{rowstore.SQL("raw_body ->> 'body'"), false, "table.on_delivery"},
	} {
		var r Report
		e := evidence{table: rowstore.Table{Delivered: "mark", Payload: c.payload}, columns: []rowstore.Column{{Name: "body"}}, erasesPayloads: c.erases}
		e.at(second(2), l.rows).judgeColumns(&r)
		key := ""
		for _, f := range r.Differences {
			key += f.Key
		}
		if key != c.key || key == "" && !strings.Contains(fmt.Sprint(r.Notes), "overwrites body") {
			t.Errorf("%+v: got %+v", c, r)
		}
	}
}

func TestRowsYoungerThanMinAgeAreReported(t *testing.T) {
	t.Parallel()
	row := &observed.Row{State: observed.Delivered, At: second(60), Times: map[string]time.Time{"created_at": second(0)}}
	for minAge, want := range map[time.Duration]int{0: 0, time.Minute: 0, time.Hour: 1} {
		var r Report
		evidence{table: rowstore.Table{CreatedAt: "created_at", MinAge: minAge}}.at(second(61), []*history{newHistory(row, created, second(60))}).judgeMinAge(&r)
		if len(r.Notes) != want {
			t.Errorf("%s: got %q", minAge, r.Notes)
		}
	}
}
