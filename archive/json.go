package archive

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"math"

	"github.com/klauspost/compress/zstd"

	"github.com/outrider-dev/outrider/archive/internal/record"
	"github.com/outrider-dev/outrider/store"
)

// jsonEvent is one line. It has at most one of Payload and PayloadBase64.
type jsonEvent struct {
	record.Fields
	CreatedAt     string  `json:"created_at,omitempty"`
	AvailableAt   string  `json:"available_at,omitempty"`
	Payload       *string `json:"payload,omitempty"`
	PayloadBase64 []byte  `json:"payload_base64,omitempty"`
}

func newJSONEvent(e store.Retained) (*jsonEvent, error) {
	f, err := record.NewFields(e)
	if err != nil {
		return nil, err
	}
	j := &jsonEvent{Fields: f, CreatedAt: record.FormatTime(e.Record.CreatedAt), AvailableAt: record.FormatTime(e.Record.AvailableAt)}
	if text := string(e.Record.Payload); e.Record.Payload != nil && record.IsText(text) {
		j.Payload = &text
	} else {
		j.PayloadBase64 = e.Record.Payload
	}
	return j, nil
}

func (j *jsonEvent) event() (store.Retained, error) {
	created, createdErr := record.ParseTime(j.CreatedAt)
	available, availableErr := record.ParseTime(j.AvailableAt)
	if err := errors.Join(createdErr, availableErr); err != nil {
		return store.Retained{}, err
	}
	if j.Payload != nil {
		return j.Retained([]byte(*j.Payload), created, available)
	}
	return j.Retained(j.PayloadBase64, created, available)
}

// WriteJSON writes events as uncompressed JSON lines in the archive format, with
// one call to w.Write per line.
func WriteJSON(w io.Writer, events Events) error {
	return events(func(e store.Retained) error {
		line, err := marshalLine(e)
		if err != nil {
			return err
		}
		_, err = w.Write(line)
		return err
	})
}

func marshalLine(e store.Retained) ([]byte, error) {
	j, err := newJSONEvent(e)
	if err != nil {
		return nil, err
	}
	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false)
	err = encoder.Encode(j)
	return line.Bytes(), err
}

func unmarshalLine(line []byte) (store.Retained, error) {
	var j jsonEvent
	if err := json.Unmarshal(line, &j); err != nil {
		return store.Retained{}, err
	}
	return j.event()
}

func readJSON(r io.Reader, yield func(store.Retained) error) error {
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 64<<10), math.MaxInt)
	for lines.Scan() {
		e, err := unmarshalLine(lines.Bytes())
		if err != nil {
			return cmp.Or(lines.Err(), err) // a read error truncates the last line
		}
		if err := yield(e); err != nil {
			return err
		}
	}
	return lines.Err()
}

func writeCompressedJSON(w io.Writer, events Events) error {
	// With a concurrency of 1, the encoder starts no goroutines and needs no Close after an error.
	z, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(2<<20))
	if err != nil {
		return err
	}
	if err := WriteJSON(z, events); err != nil {
		return err
	}
	return z.Close()
}

func readCompressedJSON(r io.Reader, yield func(store.Retained) error) error {
	z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(2), zstd.WithDecoderMaxWindow(32<<20))
	if err != nil {
		return err
	}
	defer z.Close()
	return readJSON(z, yield)
}
