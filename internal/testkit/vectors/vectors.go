// Package vectors reads the test vectors in clients/testdata, whose README describes them.
package vectors

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Load decodes a file of vectors. root is the path from the test's directory to the repository's root.
func Load[T any](t testing.TB, root, name string) (file T) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root, "clients", "testdata", name))
	if err == nil {
		err = json.Unmarshal(data, &file)
	}
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// Text is a string or bytes in any of the vectors' forms.
type Text string

// UnmarshalJSON implements json.Unmarshaler.
func (t *Text) UnmarshalJSON(data []byte) error {
	if data[0] != '{' {
		return json.Unmarshal(data, (*string)(t))
	}
	var form struct {
		Repeat         string
		Count          int
		Base64         []byte
		InvalidUnicode bool
	}
	if err := json.Unmarshal(data, &form); err != nil {
		return err
	}
	if *t = Text(strings.Repeat(form.Repeat, form.Count) + string(form.Base64)); form.InvalidUnicode {
		*t = "\xff"
	}
	return nil
}
