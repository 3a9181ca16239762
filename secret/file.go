package secret

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
)

// rereadAfter limits file reads for callers that need a secret in every request.
const rereadAfter = 100 * time.Millisecond

// File returns a Source with the content of a regular file, without trailing line breaks.
// It reads the file at most every 100 ms. While the file is unreadable or empty, as it can
// be during a replacement, the Source returns the last value, or an error if there is none.
func File(path string) Source { return &file{path: path} }

type file struct {
	path string

	mu     sync.Mutex
	value  string
	readAt time.Time
}

func (f *file) Current(context.Context) (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.readAt) < rereadAfter {
		return f.value, nil
	}
	if value, err := f.read(); err == nil {
		f.value = value
	} else if f.value == "" {
		return "", err
	}
	f.readAt = time.Now()
	return f.value, nil
}

func (f *file) read() (string, error) {
	if info, err := os.Stat(f.path); err == nil && !info.Mode().IsRegular() { // a pipe would block
		return "", fmt.Errorf("%s is not a regular file", f.path)
	}
	data, err := os.ReadFile(f.path)
	value := strings.TrimRight(string(data), "\r\n")
	if err == nil && value == "" {
		err = fmt.Errorf("%s is empty", f.path)
	}
	return value, err
}
