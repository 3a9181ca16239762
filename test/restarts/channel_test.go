package restarts

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"

	"github.com/outrider-dev/outrider/internal/app/embedded/channel"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
)

// parent passes the calls of an embedded child to an endpoint's handler. One goroutine calls receive.
type parent struct {
	handler http.Handler
	abandon map[uint64]context.CancelFunc

	sending sync.Mutex
	input   *json.Encoder
}

func (p *parent) send(message any) {
	p.sending.Lock()
	defer p.sending.Unlock()
	_ = p.input.Encode(message) // the child may have exited
}

// receive returns false unless the line is a call. The requests end with ctx.
func (p *parent) receive(ctx context.Context, line string, output *bufio.Reader) bool {
	var c struct {
		Call, Size uint64
		Headers    map[string]string
	}
	kind, object, _ := strings.Cut(line, " ")
	if json.Unmarshal([]byte(object), &c) != nil || c.Call == 0 {
		return false
	}
	payload := make([]byte, c.Size)
	if _, err := io.ReadFull(output, payload); err != nil {
		return true
	}
	if kind == "abandon" {
		p.abandon[c.Call]()
		return true
	}
	ctx, p.abandon[c.Call] = context.WithCancel(ctx)
	request := httptest.NewRequestWithContext(ctx, http.MethodOptions, "/", bytes.NewReader(payload))
	if kind == "task" {
		request.Method = http.MethodPost
	}
	for name, value := range c.Headers {
		request.Header.Set(name, value)
	}
	go func() {
		w := &replyWriter{ResponseRecorder: httptest.NewRecorder(), parent: p, call: c.Call}
		if p.handler.ServeHTTP(w, request); !w.Flushed {
			w.Flush()
		}
	}()
	return true
}

// replyWriter sends its response when it is flushed.
type replyWriter struct {
	*httptest.ResponseRecorder
	parent *parent
	call   uint64
}

func (w *replyWriter) Flush() {
	w.Flushed = true
	kinds := map[int]taskcall.Kind{http.StatusOK: taskcall.Done, http.StatusNoContent: taskcall.Done, http.StatusNotFound: taskcall.NoHandler}
	kind := cmp.Or(taskcall.Kind(w.Header().Get("Outrider-Refusal")), kinds[w.Code], taskcall.Retry)
	w.parent.send(channel.Reply{Call: w.call, Outcome: taskcall.Outcome{Kind: kind}})
}
