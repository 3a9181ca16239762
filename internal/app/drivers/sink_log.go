package drivers

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/logsink"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
)

const hintLogFile = "check that the file's directory exists and is writable"

// logDriver validates and reaches nothing, because opening would create the file. Package config checks its path.
func logDriver(c *config.LogSink, d config.Destination, stdout io.Writer) driverkit.Sink {
	return driverkit.Sink{
		Open: func() (sink.Sink, error) {
			s, err := newLog(c, d, stdout)
			if err = Explain(err); err != nil && outrider.Hint(err) == "" {
				err = outrider.WithHint(err, hintLogFile)
			}
			return s, err
		},
		Validate: func() error { return nil },
		Reach:    func(context.Context) error { return nil },
	}
}

func newLog(c *config.LogSink, d config.Destination, stdout io.Writer) (sink.Sink, error) {
	if c.File == "" {
		return logsink.New(logsink.Config{Writer: stdout, Rules: d.Rules()})
	}
	s := &fileSink{path: string(c.File), rules: d.Rules()}
	if err := s.open(); err != nil {
		return nil, err
	}
	return s, nil
}

// endLine terminates a last line that a crash left incomplete, so that the next event has its own.
func endLine(f *os.File) error {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return err
	}
	r, err := os.Open(f.Name())
	if errors.Is(err, os.ErrPermission) { // the file can be write-only
		return nil
	}
	if err != nil {
		return err
	}
	last := make([]byte, 1)
	_, err = r.ReadAt(last, info.Size()-1)
	if err = errors.Join(err, r.Close()); err == nil && last[0] != '\n' {
		_, err = f.WriteString("\n")
	}
	return err
}

// fileSink is a log sink that owns its file. It opens the path again after a rotation, because events
// that are written to a renamed file are lost when that file is compressed or deleted.
type fileSink struct {
	path  string
	rules route.Rules

	publishing sync.Mutex
	current    atomic.Pointer[logFile] // Close does not wait for a blocked write
}

type logFile struct {
	*logsink.Sink
	file *os.File
}

func (s *fileSink) open() error {
	f, err := os.OpenFile(s.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	lines, err := logsink.New(logsink.Config{Writer: f, Rules: s.rules})
	if err == nil {
		err = endLine(f)
	}
	if err != nil {
		return errors.Join(err, f.Close())
	}
	if rotated := s.current.Swap(&logFile{lines, f}); rotated != nil {
		_ = rotated.file.Close() // its delivered lines are synced
	}
	return nil
}

// followRotation opens the path again if it no longer names the open file.
func (s *fileSink) followRotation() error {
	opened, err := s.current.Load().file.Stat()
	if err != nil {
		return err
	}
	named, err := os.Stat(s.path)
	if opened.Mode().IsRegular() && (errors.Is(err, os.ErrNotExist) || err == nil && !os.SameFile(opened, named)) {
		return s.open()
	}
	return nil
}

func (s *fileSink) Publish(ctx context.Context, b sink.Batch) {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	err := s.followRotation()
	if err == nil {
		s.current.Load().Publish(ctx, b)
		return
	}
	for i := range b.Messages {
		b.Report(i, sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable, Err: outrider.WithHint(err, hintLogFile)})
	}
	if b.Accepted != nil {
		b.Accepted()
	}
}

func (s *fileSink) Capabilities() sink.Capabilities { return s.current.Load().Capabilities() }

func (s *fileSink) Close(context.Context) error { return s.current.Load().file.Close() }
