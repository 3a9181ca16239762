package task

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"reflect"
	"sync"

	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
)

// unrecognized has the types of the errors for which SDKOutcome has logged a warning.
var unrecognized sync.Map

// SDKOutcome returns a handler's error for the error of a provider's SDK, or nil if err is nil. An error with a response has the
// result of APIOutcome. A failure to resolve the host, to connect or to verify its certificate is a HoldType. Any other error
// uses an attempt, and unless it is a timeout or a lost connection, slog.Default gets one warning for its type.
// The results of this package's functions, such as Reject, are returned unchanged.
//
// It recognizes the SDKs of Anthropic, OpenAI, Gemini, AWS, Stripe and GitHub. Turn off their own retries, which bypass the worker's limits.
func SDKOutcome(err error) error {
	if _, chosen := errors.AsType[*taskfail.Failure](err); chosen || err == nil {
		return err
	}
	for cause := err; cause != nil; cause = errors.Unwrap(cause) {
		if status, header := responseIn(reflect.ValueOf(cause)); status >= http.StatusMultipleChoices {
			return APIOutcome(status, header, []byte(reasonOf(cause, err)))
		}
	}
	text := urlQuery.ReplaceAllString(fmt.Sprintf("%.*s", maxAPIMessage, err.Error()), "$1")
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded) && !precedesRequest(err):
		return fmt.Errorf("the call of the API failed: %w", redactedError{err, text})
	case precedesRequest(err):
		return HoldType(errors.New("the API is unreachable: "+text), 0)
	case !errors.As(err, new(net.Error)) && !errors.Is(err, io.ErrUnexpectedEOF):
		warnOnce(err)
	}
	return errors.New("the call of the API failed: " + text)
}

// redactedError keeps an error's identity, by which the worker recognizes its own timeout or shutdown.
type redactedError struct {
	err  error
	text string
}

func (e redactedError) Error() string { return e.text }
func (e redactedError) Unwrap() error { return e.err }

// responseIn returns the status and the headers that an SDK's error has in its fields, or 0. The SDKs are
// no dependencies of this package, so it knows them only by these names.
func responseIn(v reflect.Value) (status int, header http.Header) {
	for _, name := range []string{"StatusCode", "HTTPStatusCode", "Code"} {
		if f := fieldOf(v, name); f.Kind() == reflect.Int && f.Int() >= 100 && f.Int() <= 599 {
			status = int(f.Int())
			break
		}
	}
	for _, name := range []string{"Response", "LastResponse"} {
		response := fieldOf(v, name)
		if code := fieldOf(response, "StatusCode"); code.Kind() == reflect.Int {
			status = int(code.Int())
		}
		if f := fieldOf(response, "Header"); f.IsValid() {
			header, _ = reflect.TypeAssert[http.Header](f)
		}
	}
	return status, header
}

// bodyError is the error of OpenAI's and Anthropic's SDKs.
type bodyError interface {
	error
	RawJSON() string
}

// reasonOf returns the text that stands for the body of a response. The whole text of Stripe's error can contain a client secret.
func reasonOf(cause, outermost error) string {
	if withBody, ok := errors.AsType[bodyError](cause); ok && withBody.RawJSON() != "" {
		return withBody.RawJSON()
	}
	v := reflect.ValueOf(cause)
	if kind, message := fieldOf(v, "Type"), fieldOf(v, "Msg"); kind.Kind() == reflect.String && message.Kind() == reflect.String {
		return kind.String() + ": " + message.String()
	}
	return outermost.Error()
}

// fieldOf returns an exported field of a struct or of a pointer to one, or else the zero Value.
func fieldOf(v reflect.Value, name string) reflect.Value {
	v = reflect.Indirect(v)
	if v.Kind() != reflect.Struct {
		return reflect.Value{}
	}
	field, ok := v.Type().FieldByName(name)
	if !ok {
		return reflect.Value{}
	}
	value, _ := v.FieldByIndexErr(field.Index) // it is the zero Value if an embedded pointer is nil
	return value
}

func precedesRequest(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && (op.Op == "dial" || op.Op == "proxyconnect") || errors.As(err, new(*tls.CertificateVerificationError))
}

func warnOnce(err error) {
	errorType := fmt.Sprintf("%T", err)
	if _, warned := unrecognized.LoadOrStore(errorType, true); !warned {
		slog.Warn("task.SDKOutcome does not recognize an error, so it uses an attempt even for a limit or an outage", "type", errorType,
			"hint", "if the error has a response, pass its status, headers and body to task.APIOutcome")
	}
}
