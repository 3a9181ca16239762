package admin

import (
	"context"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
)

// addHandlerErrors adds two tasks whose errors have the same HTTP status. One quotes its payload.
func (o *liveOutbox) addHandlerErrors(ctx context.Context, status string) {
	c := o.tasks.Config()
	must(c.Store.(*rowstore.Store).Tasks(ctx, "tasks", time.Minute))
	for _, response := range []string{"RuntimeError: <b>invalid_api_key</b>", "KeyError: Lovelace"} {
		must(c.DB.Exec(`insert into outbox_tasks (task_type, payload, status, attempts, error) values ('Classify', '{"name": "Lovelace"}', $1, 1, $2)`,
			status, "refused: the endpoint returned 500 Internal Server Error: "+response))
	}
}

func TestHandlerErrorsFollowTheCallersPermission(t *testing.T) {
	t.Parallel()
	for status, paths := range map[string][]string{
		"PENDING": {"/", "/failures", "/destinations", "/doctor", "/api/v1/causes", "/api/v1/doctor"},
		"FAILED":  {"/failures", "/doctor", "/api/v1/doctor"},
	} {
		outbox := newLiveOutbox(t, outrider.SQLite, filepath.Join(t.TempDir(), "shop.db"))
		outbox.addHandlerErrors(t.Context(), status)
		tokens := roleTokens()
		tokens.Tokens = append(tokens.Tokens, access.Credential{Principal: access.Principal{Name: "reader", Role: access.Viewer, Payloads: true}, Hash: access.HashToken("reader")})
		for _, fields := range [][]string{nil, {"name"}} {
			console := newHandler(Config{Sources: []Source{SourceOf(outbox.tasks)}, Access: tokens, Mask: ops.Mask{Fields: fields}})
			for _, path := range paths {
				for _, token := range []string{"reader", "viewer", "reader"} { // each follows a cached result of the other
					var body string
					testkit.Until(t, "the diagnosis in "+path, func() bool {
						body = request{line: "GET " + path + "?tasks=1", token: token}.want(t, console, http.StatusOK, "").Body.String()
						return !strings.Contains(body, "The diagnosis is slow")
					})
					reads := token == "reader"
					for text, want := range map[string]bool{"returned 500": true, "invalid_api_key": reads, "KeyError": reads, "Lovelace": reads && fields == nil, "No failures found": false} {
						if strings.Contains(body, text) != want {
							t.Errorf("%s tasks, masking %v, %s as %s: want %q: %v", status, fields, path, token, text, want)
						}
					}
				}
			}
		}
	}
}
