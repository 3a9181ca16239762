package worker_test

import (
	"fmt"
	"net/http"
	"testing"
)

func TestRefusalIsComparedWithTheProbe(t *testing.T) {
	t.Parallel()
	const (
		deferred = `status = 'PENDING' and attempts = 0 and error like 'deferred: % to both the task and the probe%'`
		failed   = `status = 'FAILED' and attempts = 1`
	)
	page := func(status int) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			respond(status, "Content-Type", "text/html")(w, r)
			fmt.Fprint(w, "\n<!doctype html><title>Refused</title>")
		}
	}
	for name, test := range map[string]struct {
		task, probe http.HandlerFunc
		want        string
	}{
		"wrong route":            {respond(405), respond(405), deferred},
		"wrong host":             {page(400), page(400), deferred + ` and error like '%<title>Refused%'`},
		"400 without a page":     {respond(400), respond(400), failed},
		"only the task's page":   {page(400), respond(400), failed},
		"only the probe's page":  {respond(400), page(400), failed},
		"endpoint only for POST": {page(400), page(405), failed},
		"another status":         {page(422), page(422), failed},
		"working endpoint":       {page(400), respond(200, "Outrider-Probe", "1"), failed},
		"recognized probe":       {respond(405), respond(405, "Outrider-Probe", "1"), failed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q, mux := newQueue(t, "A"), http.NewServeMux()
			mux.Handle("POST /", test.task)
			mux.Handle("OPTIONS /", test.probe)
			q.start(q.serve(mux.ServeHTTP), "retry_delay: 1h")
			q.await(1, test.want)
		})
	}
}
