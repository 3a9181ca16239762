package schema

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/textfile"
)

// MaxSchemaBytes is the size limit of a schema file or remote reference.
const MaxSchemaBytes = 4 << 20

var formatByExtension = map[string]Format{".json": JSON, ".avsc": Avro, ".proto": Protobuf}

// Dir is a Source with files named TYPE/VERSION.json, .avsc or .proto. TYPE may be
// percent-encoded. Other files, and directories that start with _, can hold shared
// definitions.
type Dir struct {
	// FS is the directory, for example from os.DirFS or an embed.FS. Required.
	FS fs.FS

	// RemoteReferences are the base URLs under which a JSON Schema's $ref is
	// fetched. Redirects are not followed. Default: nothing is fetched.
	RemoteReferences []string

	// IgnoreFormats makes the format keyword of JSON Schema an annotation. By default it is checked.
	IgnoreFormats bool
}

// List returns all schemas, ordered by type and then by version.
func (d Dir) List() ([]Ref, error) {
	files, err := d.files(func(string) bool { return true })
	return slices.SortedFunc(maps.Keys(files), func(a, b Ref) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), compareVersions(a.Version, b.Version), cmp.Compare(a.Version, b.Version))
	}), err
}

// Load implements Source. The Ref is compared with file names, and never used as a path.
func (d Dir) Load(ctx context.Context, ref Ref) (*Schema, error) {
	files, err := d.files(func(eventType string) bool { return eventType == ref.Type })
	switch names := files[ref]; {
	case err != nil:
		return nil, err
	case len(names) == 0:
		return nil, fmt.Errorf("%w; add its file to the schema directory", ErrUnknown)
	case len(names) > 1:
		return nil, fmt.Errorf("%s define the same version; keep one of them", strings.Join(names, " and "))
	default:
		return d.LoadFile(ctx, names[0], ref)
	}
}

// LoadFile compiles any file of the directory as the schema for ref.
func (d Dir) LoadFile(ctx context.Context, name string, ref Ref) (_ *Schema, err error) {
	s := &Schema{Ref: ref, Format: formatByExtension[strings.ToLower(path.Ext(name))]}
	if s.Format == "" {
		return nil, fmt.Errorf("%s: expected the extension .json, .avsc or .proto", name)
	}
	if s.text, err = d.read(name); err != nil {
		return nil, err
	}
	if err := s.compile(ctx, name, func(name string) (string, error) { return d.resolve(ctx, name) }, jsonOptions{ignoreFormats: d.IgnoreFormats}); err != nil {
		return nil, err
	}
	return s, nil
}

func (d Dir) files(wanted func(eventType string) bool) (map[Ref][]string, error) {
	entries, err := fs.ReadDir(d.FS, ".")
	if err != nil {
		return nil, fmt.Errorf("read the schema directory: %w", err)
	}
	files := map[Ref][]string{}
	for _, entry := range entries {
		dir := entry.Name()
		decoded, _ := url.PathUnescape(dir) // empty if the name has a literal %
		eventType := cmp.Or(decoded, dir)
		if dir[0] == '.' || dir[0] == '_' || !wanted(eventType) {
			continue
		}
		if info, err := fs.Stat(d.FS, dir); err == nil && !info.IsDir() { // follows the links of a mounted ConfigMap
			continue
		}
		versions, err := fs.ReadDir(d.FS, dir)
		if err != nil {
			return nil, err
		}
		for _, file := range versions {
			extension := path.Ext(file.Name())
			version, ok := ParseVersion(strings.TrimSuffix(strings.TrimSuffix(file.Name(), extension), ".schema"))
			if ref := (Ref{eventType, version}); ok && formatByExtension[strings.ToLower(extension)] != "" {
				files[ref] = append(files[ref], path.Join(dir, file.Name()))
			}
		}
	}
	return files, nil
}

func (d Dir) read(name string) (string, error) {
	f, err := d.FS.Open(name)
	if err != nil {
		return "", err
	}
	return readSchema(name, f)
}

// readSchema closes r.
func readSchema(name string, r io.ReadCloser) (string, error) {
	data, err := io.ReadAll(io.LimitReader(r, MaxSchemaBytes+1))
	if len(data) > MaxSchemaBytes {
		err = fmt.Errorf("%s is larger than %d bytes", name, MaxSchemaBytes)
	}
	if err = errors.Join(err, r.Close()); err != nil {
		return "", err
	}
	if data, err = textfile.Decode(data); err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return string(data), nil
}

// resolve returns the target of a reference, which is a path or an absolute URL.
func (d Dir) resolve(ctx context.Context, name string) (string, error) {
	u, err := url.Parse(name)
	if err != nil || !u.IsAbs() {
		return d.read(name)
	}
	if text, ok := d.findByID(name); ok {
		return text, nil
	}
	for _, base := range d.RemoteReferences {
		if strings.HasPrefix(name, strings.TrimSuffix(base, "/")+"/") && !strings.Contains(u.Path, "..") {
			return fetch(ctx, name)
		}
	}
	return "", errors.New("no file in the directory has this $id, and the URL is not an allowed remote reference")
}

// findByID returns the JSON Schema that declares an $id.
func (d Dir) findByID(id string) (string, bool) {
	for _, pattern := range []string{"*.json", "*/*.json", "*/*/*.json"} {
		names, _ := fs.Glob(d.FS, pattern) // the pattern is valid
		for _, name := range names {
			var header struct {
				ID string `json:"$id"`
			}
			if text, err := d.read(name); err == nil && json.Unmarshal([]byte(text), &header) == nil && strings.TrimSuffix(header.ID, "#") == id {
				return text, true
			}
		}
	}
	return "", false
}

func fetch(ctx context.Context, address string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return "", err
	}
	client := http.Client{Timeout: defaultTimeout, CheckRedirect: refuseRedirect}
	response, err := client.Do(request) //nolint:bodyclose // readSchema closes it
	if err != nil {
		return "", err
	}
	text, err := readSchema(address, response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("the server returned %s", response.Status)
	}
	return text, err
}

func refuseRedirect(*http.Request, []*http.Request) error {
	return errors.New("redirects are not followed; use the final URL")
}
