package taskfail

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"

	"github.com/outrider-dev/outrider/internal/text/errtext"
)

// Guard calls an application's handler. It logs a panic with a message and an ID, and returns it as an error.
// The methods of the handler's error are the application's code too, and those of a nil pointer usually
// panic. Guard therefore calls them once before the caller does.
func Guard(log *slog.Logger, message, id string, handler func() error) (err error) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		if err != nil {
			p = fmt.Sprintf("cannot read the handler's error of type %T: %v", err, p)
		}
		var logged any = errtext.Own(fmt.Sprint(p))
		if fault, ok := p.(runtime.Error); ok { // it names only types, indexes and lengths
			logged = fault.Error()
		}
		errtext.WithDetails(log).Error(message, "id", id, "panic", logged, "stack", string(debug.Stack()))
		err = fmt.Errorf("panic: %v", p)
	}()
	if err = handler(); err != nil {
		_ = err.Error()
		_ = Of(err).Error()
		_ = errors.Is(err, errNoReason) // no error wraps it, so this visits all wrapped errors
	}
	return err
}
