package faults

import (
	"bytes"
	"io"
	"time"
)

// SetDelay makes each response arrive d later, as that of a distant server does. The delays of
// consecutive responses overlap, so a pipeline of requests is delayed only once.
func (p *Proxy) SetDelay(d time.Duration) { p.delay.Store(int64(d)) }

// maxDelayedChunks limits the data in transit on one connection, like a TCP window.
const maxDelayedChunks = 256

// delayedReader returns each chunk of a source after a delay, which begins when the chunk arrives.
type delayedReader struct {
	chunks  chan chunk
	current chunk
}

type chunk struct {
	data []byte
	err  error
	due  time.Time
}

// delayed reads from source until that fails or done is closed.
func (p *Proxy) delayed(source io.Reader, done <-chan struct{}) io.Reader {
	r := &delayedReader{chunks: make(chan chunk, maxDelayedChunks)}
	p.wg.Go(func() {
		buf := make([]byte, 64<<10)
		for {
			n, err := source.Read(buf)
			select {
			case r.chunks <- chunk{bytes.Clone(buf[:n]), err, time.Now().Add(time.Duration(p.delay.Load()))}:
			case <-done:
				return
			}
			if err != nil {
				return
			}
		}
	})
	return r
}

func (r *delayedReader) Read(buf []byte) (int, error) {
	for len(r.current.data) == 0 {
		if r.current.err != nil {
			return 0, r.current.err
		}
		r.current = <-r.chunks
		time.Sleep(time.Until(r.current.due)) //nolint:forbidigo // it simulates the time in transit
	}
	n := copy(buf, r.current.data)
	r.current.data = r.current.data[n:]
	return n, nil
}
