package drivers

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/logsink"
	"github.com/outrider-dev/outrider/sink"
)

// logDriver validates and reaches nothing, because opening would create the file. Package config checks its path.
func logDriver(c *config.LogSink, d config.Destination, stdout io.Writer) sinkDriver {
	return sinkDriver{
		open: func() (sink.Sink, error) {
			s, err := newLog(c, d, stdout)
			if err = Explain(err); err != nil && outrider.Hint(err) == "" {
				err = outrider.WithHint(err, "check that the file's directory exists and is writable")
			}
			return s, err
		},
		validate: func() error { return nil },
		reach:    func(context.Context) error { return nil },
	}
}

func newLog(c *config.LogSink, d config.Destination, stdout io.Writer) (sink.Sink, error) {
	if c.File == "" {
		return logsink.New(logsink.Config{Writer: stdout, Rules: d.Rules()})
	}
	f, err := os.OpenFile(string(c.File), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	s, err := logsink.New(logsink.Config{Writer: f, Rules: d.Rules()})
	if err == nil {
		err = endLine(f)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &fileSink{Sink: s, file: f}, nil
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

// fileSink is a log sink that closes its file.
type fileSink struct {
	*logsink.Sink
	file *os.File
}

func (s *fileSink) Close(context.Context) error { return s.file.Close() }
