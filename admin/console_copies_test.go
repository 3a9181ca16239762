package admin

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
)

func TestCopiesHaveBothRowIDs(t *testing.T) {
	t.Parallel()
	var copies []outrider.Event
	for _, row := range []string{"2", "8"} {
		e := order("key", "{}")
		e.Headers = map[string]string{"outrider-copy-row": row}
		copies = append(copies, e)
	}
	c := failedOutbox(t, true, copies[0]).Config()
	tx := must(c.DB.BeginTx(t.Context(), nil))
	if err := errors.Join(must(outrider.New(outrider.Config{Dialect: outrider.SQLite})).Add(t.Context(), tx, copies[1]), tx.Commit()); err != nil {
		t.Fatal(err)
	}
	c.Source = "shop.copies"
	s := must(ops.NewService(c))
	h := newHandler(Config{Sources: []Source{SourceOf(s)}, Access: roleTokens()})
	const first, second = "#1</a><small>copy of row 2<", "#2</a><small>copy of row 8<"
	eventID := must(s.Lookup(t.Context(), "2"))[0].ID
	for line, texts := range map[string][]string{
		"GET /events":                  {first, second},
		"GET /events?where=" + eventID: {second},
		"GET /event?id=2":              {"Event 2, copy of row 8", first, second},
		"GET /api/v1/events/2":         {`"origin_row":"8","destinations"`},
	} {
		for _, text := range texts {
			request{line: line, token: "viewer"}.want(t, h, http.StatusOK, text)
		}
	}
	if page := (request{line: "GET /events?where=2", token: "viewer"}).want(t, h, http.StatusOK, first); strings.Contains(page.Body.String(), second) {
		t.Error("the search for row 2 finds the copy of row 8")
	}
}
