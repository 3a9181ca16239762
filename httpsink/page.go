package httpsink

import (
	"bytes"
	"fmt"
	"io"
	"mime"
	"net/http"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/sink"
)

const htmlType = "text/html"

// pageSearch is how much of a response is searched for pageElement.
const pageSearch = 4 << 10

// pageElement matches the start of a document, and the elements with which a fragment redirects to a login.
var pageElement = regexp.MustCompile(`(?i)<(!doctype\s+html|html|meta|script|form)[\s>/]`)

// isPage reports whether a response is an HTML page. The content type does not decide that, because
// many frameworks label any response as HTML, even "OK" or JSON, and some proxies send no type.
// The whole body can still be read afterward.
func isPage(resp *http.Response) bool {
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if kind != "" && kind != htmlType && kind != "application/xhtml+xml" {
		return false
	}
	start, err := io.ReadAll(io.LimitReader(resp.Body, pageSearch))
	rest := io.Reader(resp.Body)
	if err != nil {
		rest = failingReader{err}
	}
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), rest), resp.Body}
	return pageElement.Match(start) && bytes.IndexAny(bytes.TrimSpace(start), `{["`) != 0 // JSON can quote a page
}

// failingReader repeats the error of a body, which reports a timeout only once.
type failingReader struct{ err error }

func (r failingReader) Read([]byte) (int, error) { return 0, r.err }

// expectsPages reports whether the endpoint itself responds with HTML pages.
func (s *Sink) expectsPages() bool { return strings.EqualFold(s.cfg.AnswerType, htmlType) }

// rejectPage returns the result for a successful status with an HTML page. It uses an attempt,
// because a handler that responds with a page would otherwise run without a limit.
func (s *Sink) rejectPage(resp *http.Response) sink.Result {
	err := fmt.Errorf(cause.HTTPStatus+"%d"+cause.HTMLPage+"%s", resp.StatusCode, s.evidence(resp))
	return sink.Result{Status: sink.Retry, Class: sink.ClassNoTarget, MayHaveArrived: true,
		Err: outrider.WithHint(err, "check that the URL reaches the handler, and not a login page or a proxy's default page; "+
			"if the handler responds with pages, set http.answer_type to text/html")}
}
