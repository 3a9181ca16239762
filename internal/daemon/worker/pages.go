package worker

import (
	"log/slog"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/pauses"
	"github.com/outrider-dev/outrider/sink"
)

// PageCounter records the tasks that an HTML page has completed. The zero value is ready to use.
type PageCounter struct {
	mu    sync.Mutex
	pages pauses.Pages
}

// Add counts a task. It logs each one, because nothing in the table identifies the tasks to replay.
func (c *PageCounter) Add(log *slog.Logger, m sink.Message) {
	log.Warn("an HTML page completed the task, so its handler may not have run", "id", m.ID, "row", m.Row, "type", m.Type,
		"hint", "repair the route, set http.reject_pages, and replay the task; if pages are expected, set http.answer_type to text/html")
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pages.Last = time.Now().UTC()
	if c.pages.Tasks == 0 {
		c.pages.First = c.pages.Last
	}
	c.pages.Tasks++
}

// Total returns what has been counted.
func (c *PageCounter) Total() pauses.Pages {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pages
}
