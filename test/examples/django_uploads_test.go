package examples

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

const (
	chunksPerUpload = 4
	linesPerChunk   = 10
)

// uploadAPI holds the calls for chunks until the test answers them all at once, and records the summaries.
type uploadAPI struct {
	t  *testing.T
	mu sync.Mutex

	gate      chan struct{}
	held      map[string]int             // the number of waiting calls for each chunk
	answered  map[string]bool            // by chunk
	summaries map[string]map[string]bool // the idempotency keys, which are task IDs, of each upload
}

func newUploadAPI(t *testing.T) (api *uploadAPI, url string) {
	t.Helper()
	api = &uploadAPI{t: t, gate: make(chan struct{}), held: map[string]int{}, answered: map[string]bool{}, summaries: map[string]map[string]bool{}}
	server := httptest.NewServer(api)
	t.Cleanup(server.Close)
	return api, server.URL + "/"
}

func (a *uploadAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // a killed worker can send less
	chunk, _, _ := strings.Cut(string(body), "\n")
	a.mu.Lock()
	defer a.mu.Unlock()
	if r.URL.Path == "/summarize" {
		upload, _, _ := strings.Cut(chunk, "/")
		a.summarize(upload, string(body), r.Header.Get("Idempotency-Key"))
		fmt.Fprint(w, "summary of ", upload)
		return
	}
	if gate, held := a.gate, a.held; !a.answered[chunk] {
		held[chunk]++
		a.mu.Unlock()
		select {
		case <-gate:
		case <-r.Context().Done():
		}
		a.mu.Lock()
		if held[chunk]--; held[chunk] == 0 {
			delete(held, chunk)
		}
	}
	fmt.Fprint(w, chunk)
}

func (a *uploadAPI) summarize(upload, analyses, key string) {
	for i := range chunksPerUpload {
		if chunk := fmt.Sprint(upload, "/", i); !a.answered[chunk] || !strings.Contains(analyses, chunk) {
			a.t.Errorf("%q is summarized before its chunk %d has been analyzed", upload, i)
		}
	}
	if a.summaries[upload] == nil {
		a.summaries[upload] = map[string]bool{}
	}
	a.summaries[upload][key] = true
}

func (a *uploadAPI) awaitHeld(n int) {
	testkit.Until(a.t, fmt.Sprint(n, " calls"), func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return len(a.held) == n
	})
}

// answer ends the waiting calls together, and returns how many chunks have been answered so far.
func (a *uploadAPI) answer() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	for chunk := range a.held {
		a.answered[chunk] = true
	}
	close(a.gate)
	a.gate, a.held = make(chan struct{}), map[string]int{}
	return len(a.answered)
}

func (a *uploadAPI) expectOneSummaryEach(uploads int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for upload, tasks := range a.summaries {
		if len(tasks) != 1 {
			a.t.Errorf("%d tasks have summarized %s", len(tasks), upload)
		}
	}
	if len(a.summaries) != uploads {
		a.t.Errorf("%d uploads are summarized, want %d", len(a.summaries), uploads)
	}
}

func (d django) upload(name string) {
	var text strings.Builder
	for i := range chunksPerUpload {
		text.WriteString(strings.Repeat(fmt.Sprint(name, "/", i, "\n"), linesPerChunk))
	}
	d.post(http.StatusAccepted, "/uploads/"+name, text.String())
}

type uploadProgress struct {
	State, Summary   string
	Completed, Total int
}

func (d django) awaitProgress(name string, want uploadProgress) {
	testkit.Eventually(d, func() error {
		response, err := http.Get("http://" + d.address + "/uploads/" + name + "/progress")
		d.must(err)
		defer response.Body.Close()
		var got uploadProgress
		if d.must(json.NewDecoder(response.Body).Decode(&got)); got != want {
			return fmt.Errorf("%s: got %+v, want %+v", name, got, want)
		}
		return nil
	})
}

// killWithChild leaves no process that could release the worker's tasks.
func (d django) killWithChild(worker process) {
	pid, err := strconv.Atoi(strings.TrimSpace(string(d.output("pgrep", "-P", strconv.Itoa(worker.Process.Pid)))))
	d.must(err)
	child, err := os.FindProcess(pid)
	d.must(err)
	d.must(child.Kill())
	worker.kill()
}

// TestDjangoUploads runs two workers, whose calls end together. It kills one of them, and later the other with its child.
func TestDjangoUploads(t *testing.T) {
	testkit.FullOnly(t, "clients/python/tests/test_delivery.py")
	t.Parallel()
	const uploads, slots = 15, 2 * djangoSlots
	api, url := newUploadAPI(t)
	d := deployDjango(t, url)
	for i := range uploads {
		d.upload(fmt.Sprint("u", i))
	}
	d.awaitProgress("u0", uploadProgress{State: "Open", Total: chunksPerUpload})
	start := func() process { return d.start(djangoPython, "manage.py", "worker") }
	first, second := start(), start()
	kills := map[int]func(){1: first.kill, 3: func() { d.killWithChild(second) }}
	for round, left := 0, uploads*chunksPerUpload; left > 0; round++ {
		api.awaitHeld(min(slots, left))
		if kill := kills[round]; kill != nil {
			kill()
			api.awaitHeld(djangoSlots)
			defer d.terminate(start())
			api.awaitHeld(slots)
		}
		left = uploads*chunksPerUpload - api.answer()
	}
	for i := range uploads {
		name := fmt.Sprint("u", i)
		d.awaitProgress(name, uploadProgress{"Completed", "summary of " + name, chunksPerUpload, chunksPerUpload})
	}
	api.expectOneSummaryEach(uploads)
	d.expect(uploads, "outbox_tasks where task_type = 'Summarize'")
}

// TestDjangoCanceledUpload cancels one upload while its chunks run, and one before they start.
func TestDjangoCanceledUpload(t *testing.T) {
	testkit.FullOnly(t, "clients/python/tests/test_batches.py")
	t.Parallel()
	api, url := newUploadAPI(t)
	d := deployDjango(t, url)
	defer d.startWorker()()
	d.upload("running")
	api.awaitHeld(chunksPerUpload)
	d.upload("waiting")
	d.upload("kept")
	d.post(http.StatusAccepted, "/uploads/running/cancel", "")
	d.post(http.StatusAccepted, "/uploads/waiting/cancel", "")
	api.answer()
	api.awaitHeld(chunksPerUpload)
	api.answer()
	d.awaitProgress("kept", uploadProgress{"Completed", "summary of kept", chunksPerUpload, chunksPerUpload})
	d.await(2, "outbox_tasks where task_type = 'Summarize' and status = 'DISCARDED'")
	d.awaitProgress("running", uploadProgress{State: "Canceled", Completed: chunksPerUpload, Total: chunksPerUpload})
	d.awaitProgress("waiting", uploadProgress{State: "Canceled", Total: chunksPerUpload})
	api.expectOneSummaryEach(1)
}
