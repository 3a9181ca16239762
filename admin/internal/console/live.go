package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/outrider-dev/outrider/admin/internal/web"
)

const eventStream = "text/event-stream"

// stream sends the page as a server-sent event at every refresh. The data is a JSON
// string, so that line breaks in users' text cannot end the event.
func (c *console) stream(w http.ResponseWriter, r *http.Request, p page) {
	p.waitsLong = true
	w.Header().Set("Content-Type", eventStream)
	w.Header().Set("X-Accel-Buffering", "no")
	fmt.Fprint(w, "retry: 1000\n\n")
	controller, encoder := http.NewResponseController(w), json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	// Behind middleware that cannot flush, each response has one event and the browser reconnects.
	for first := true; controller.Flush() == nil || first; first = false {
		select {
		case <-r.Context().Done():
			return
		case <-time.After(web.Refresh):
		}
		html, err := c.render(c.read(r, p))
		if err != nil || r.Context().Err() != nil {
			return
		}
		fmt.Fprint(w, "data: ")
		if encoder.Encode(string(html)) != nil {
			return
		}
		fmt.Fprintln(w)
	}
}
