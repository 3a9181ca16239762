package config

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/text/textfile"
)

// maxFile is how large a configuration may be.
const maxFile = 256 << 10

// Load reads a file. The error is an *Error with all that is wrong, or says why
// the file can't be read.
func Load(file string) (*Config, error) {
	data, err := Read(file)
	if err != nil {
		return nil, err
	}
	return Parse(file, data, os.LookupEnv)
}

// Read returns the contents of a file, up to one byte more than Parse accepts.
func Read(file string) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, outrider.WithHint(err, "check the path, or copy the example in docs/reference/configuration.md; outrider dev runs without a file")
	}
	defer f.Close() //nolint:errcheck // it was only read
	data, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err != nil {
		return nil, outrider.WithHint(err, "pass the path of a readable YAML file, not a directory")
	}
	return data, nil
}

// ReadText returns another program's configuration file, without what Windows tools add.
func ReadText(r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxFile+1))
	if len(data) > maxFile {
		return nil, fmt.Errorf("the file exceeds %d bytes", maxFile)
	}
	if err != nil {
		return nil, err
	}
	return plainText(data)
}

// plainText removes what Windows tools add: a byte order mark, UTF-16 and carriage returns.
func plainText(data []byte) ([]byte, error) {
	text, err := textfile.Decode(data)
	return bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), err
}
