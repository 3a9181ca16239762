package admin

import (
	"net/http"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/ops"
)

// Each body ends with a syntax error, which only a decoder that reads on would report.
func TestDecodingStopsAtTheLimitOrFirstError(t *testing.T) {
	t.Parallel()
	h := newHandler(Config{})
	tooMany := strings.Repeat(`"1",`, ops.MaxOperationIDs+1)
	for _, c := range []struct{ path, start, want string }{
		{"previews", `{"ids":[` + tooMany, "ids has more than 100000 items"},
		{"previews", `{"archives":[` + tooMany, "archives has more than 100000 items"},
		{"previews", `{"ids":["1",2,3,`, "body.ids[1]: expected string"},
		{"previews", `{"ids":[[1,`, "body.ids[0]: expected string"},
		{"previews", `{"ids":{"a":1,`, "body.ids: expected array"},
		{"previews", `{"where":[1,`, "body.where: expected string"},
		{"previews", `{"other":[1,`, "unknown field"},
		{"previews", `{"ids":["1"],"ids":["2",`, "ids is repeated"},
		{"retry", `{"rows":[1,`, "body.rows[0]: expected string"},
		{"skip", `{"rows":[null,`, "body.rows[0]: expected string"},
	} {
		request{line: "POST /api/v1/" + c.path, body: c.start + "?"}.want(t, h, http.StatusBadRequest, c.want)
	}
	// The longest list is decoded, and reaches the source.
	longest := `{"verb":"redrive","ids":[` + strings.Repeat(`"1",`, ops.MaxOperationIDs-1) + `"1"]}`
	request{line: "POST /api/v1/previews", body: longest}.want(t, h, http.StatusServiceUnavailable, "connection refused")
	request{line: "POST /api/v1/previews", body: `{"verb":"redrive"} {}`}.want(t, h, http.StatusBadRequest, "not valid JSON")
}

func TestConsoleLimitsTheListOfArchives(t *testing.T) {
	t.Parallel()
	h := newHandler(Config{Sources: []Source{SourceOf(failedOutbox(t, true, order("1", "{}")))}})
	request{line: "POST /operations/preview", body: "verb=replay&archive=" + strings.Repeat("a+", ops.MaxOperationIDs+1)}.
		want(t, h, http.StatusBadRequest, "more than 100000 archives")
}
