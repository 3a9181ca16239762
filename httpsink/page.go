package httpsink

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/cause"
	"github.com/outrider-dev/outrider/sink"
)

var pageStart = regexp.MustCompile(`(?i)<(!doctype )?html\b`)

// isPage reports whether a response is an HTML page. It also checks the start of the body, because
// many frameworks label any response as HTML. The whole body can still be read afterward.
func isPage(resp *http.Response) bool {
	if !strings.HasPrefix(strings.ToLower(resp.Header.Get("Content-Type")), "text/html") {
		return false
	}
	start, _ := io.ReadAll(io.LimitReader(resp.Body, kept)) // the next read returns the same error
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), resp.Body), resp.Body}
	return pageStart.Match(start)
}

// rejectPage returns the result for a successful status with an HTML page. It uses an attempt,
// because a handler that responds with a page would otherwise run without a limit.
func (s *Sink) rejectPage(resp *http.Response) sink.Result {
	err := fmt.Errorf(cause.HTTPStatus+"%d"+cause.HTMLPage+"%s", resp.StatusCode, s.evidence(resp))
	return sink.Result{Status: sink.Retry, Class: sink.ClassNoTarget, MayHaveArrived: true,
		Err: outrider.WithHint(err, "check that the URL reaches the handler, and not a login page or a proxy's default page")}
}
