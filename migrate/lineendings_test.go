package migrate

import (
	"bytes"
	"io/fs"
	"path"
	"reflect"
	"testing"
	"testing/fstest"
)

func TestMigrationsDoNotDependOnLineEndings(t *testing.T) {
	t.Parallel()
	names, err := fs.Glob(embedded, "*/*.sql")
	if err != nil || len(names) == 0 {
		t.Fatalf("found %d files: %v", len(names), err)
	}
	for form, lines := range map[string]int{"CRLF": -1, "mixed": 3} {
		converted, folders := fstest.MapFS{}, map[string]bool{}
		for _, name := range names {
			text, err := embedded.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			converted[name] = &fstest.MapFile{Data: bytes.Replace(text, []byte("\n"), []byte("\r\n"), lines)}
			folders[path.Dir(name)] = true
		}
		for folder := range folders {
			want, err := embeddedFiles(folder)
			if err != nil {
				t.Fatal(err)
			}
			got, err := readFiles(converted, folder)
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s has other migrations with %s line endings (error: %v)", folder, form, err)
			}
		}
	}
}
