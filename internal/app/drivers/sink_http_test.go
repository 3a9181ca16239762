package drivers

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
)

func TestOnlyUniqueKeysAreSentAsSuch(t *testing.T) {
	t.Parallel()
	received := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { received <- r.Header.Get("Outrider-Unique") }))
	defer server.Close()
	send := func(source string, table *rowstore.Table, taskType, key string) string {
		text := fmt.Sprintf(`{sources: [{name: %s, sqlite: {path: x}}], workers: [{name: w, url: %q, http: {allow: [127.0.0.1/32]}}]}`, source, server.URL)
		c, err := config.Parse("f", []byte(text), os.LookupEnv)
		if err != nil {
			t.Fatal(err)
		}
		client, err := OpenTaskSink(c.Workers[0], table)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close(t.Context())
		event := outrider.Event{ID: outrider.NewID(), AggregateType: "task", AggregateID: key, Type: taskType, Headers: map[string]string{"Outrider-Unique": "from the task"}}
		client.Publish(t.Context(), sink.Batch{Messages: []sink.Message{{Record: &outrider.Record{Event: event}}}, Report: func(_ int, r sink.Result) {
			if r.Status != sink.Delivered {
				t.Fatal(r.Err)
			}
		}})
		return <-received
	}
	own := &rowstore.OutboxTasks
	first := send("a", own, "Sync", "acme")
	if again := send("a", own, "Sync", "acme"); first == "" || again != first {
		t.Errorf("two tasks with one key have the values %q and %q", first, again)
	}
	for _, other := range [][3]string{{"b", "Sync", "acme"}, {"a", "Mail", "acme"}, {"a", "Sync", "acme "}, {"a", "Syn", "cacme"}} {
		if got := send(other[0], own, other[1], other[2]); got == "" || got == first {
			t.Errorf("the source, type and key %q have the value %q", other, got)
		}
	}
	if keyless, adopted := send("a", own, "Sync", ""), send("a", &rowstore.Table{Name: "jobs"}, "Sync", "acme"); keyless != "" || adopted != "" {
		t.Errorf("a task without a key has the value %q, and one of an adopted table %q", keyless, adopted)
	}
}
