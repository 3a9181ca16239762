package console

import (
	"net/http"

	"github.com/outrider-dev/outrider/admin/internal/web"
)

// isUpdate reports whether a live page has sent the request in order to update itself.
//
// Each update is an ordinary request for the page, rather than a message on a connection that
// stays open. It is therefore authenticated and masked with the current settings, and a page stops
// receiving data as soon as its session ends or its credential is removed.
func isUpdate(r *http.Request) bool { return r.Header.Get("Outrider-Update") != "" }

// RefreshMillis returns the time between the updates of a live page.
func (*view) RefreshMillis() int64 { return web.Refresh.Milliseconds() }
