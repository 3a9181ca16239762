package compat

import (
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// missing returns the elements of want that are not in got.
func missing(want, got []string) []string {
	return slices.DeleteFunc(slices.Clone(want), func(s string) bool { return slices.Contains(got, s) })
}

// requireKept checks that the current build has every released name. The examples
// show that the names were collected at all.
func requireKept(t *testing.T, released, current []string, examples ...string) {
	t.Helper()
	for _, example := range examples {
		if !strings.Contains(strings.Join(released, "\n"), example) {
			t.Errorf("%q is not among the released names: %q", example, released)
		}
	}
	for _, name := range missing(released, current) {
		t.Errorf("removed or changed since the release: %s", name)
	}
}

var (
	helpCommand  = regexp.MustCompile(`(?m)^  ([a-z]+(?: [a-z]+)*)  +\S`)
	helpFlag     = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[a-z-]+)`)
	helpVariable = regexp.MustCompile(`\(\$OUTRIDER_\w+\)`)
)

// commandLine lists a command's flags, environment variables and subcommands.
func (b *build) commandLine(t *testing.T, command string) []string {
	t.Helper()
	help := b.run(t, "outrider", append(strings.Fields(command), "--help")...)
	names := []string{command}
	for _, m := range helpFlag.FindAllStringSubmatch(help, -1) {
		names = append(names, command+" "+m[2])
		if m[1] != "" {
			names = append(names, command+" "+m[2]+" as "+m[1])
		}
	}
	for _, variable := range helpVariable.FindAllString(help, -1) {
		names = append(names, command+" "+variable)
	}
	for _, m := range helpCommand.FindAllStringSubmatch(help, -1) {
		if m[1] != command && strings.HasPrefix(m[1], command) {
			names = append(names, b.commandLine(t, m[1])...)
		}
	}
	return names
}

func TestCommandsAndFlags(t *testing.T) {
	t.Parallel()
	requireRecordedKept(t, firstRelease, "commands.txt", func(t *testing.T, b *build) []string { return b.commandLine(t, "") },
		"migrate down --force", "run --config as -c", "run ($OUTRIDER_CONFIG)")
}

func libraryNames(t *testing.T, b *build) []string {
	t.Helper()
	return strings.Split(b.run(t, "names"), "\n")
}

func TestConfigurationKeysAndLibraryMetrics(t *testing.T) {
	t.Parallel()
	requireRecordedKept(t, firstRelease, "names.txt", libraryNames,
		"key sources.table.status.pending", "key destinations.from defaults to now", "outrider_events_total")
}

// jsonStructs returns a line for each struct in the program: its source position, and its JSON field names.
func jsonStructs(t *testing.T, b *build) (structs []string) {
	t.Helper()
	files := mustExecute(t, b.dir(t), "go", "list", "-buildvcs=false", "-deps", "-f",
		`{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{println .}}{{end}}{{end}}`, "./cmd/outrider")
	packages := map[*ast.StructType]string{}
	named := namedStructs{}
	positions := token.NewFileSet()
	for path := range strings.SplitSeq(files, "\n") {
		file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			switch node := node.(type) {
			case *ast.StructType:
				packages[node] = file.Name.Name
			case *ast.TypeSpec:
				if s, ok := node.Type.(*ast.StructType); ok {
					named[file.Name.Name+"."+node.Name.Name] = s
				}
			}
		}
	}
	for s, pkg := range packages {
		if names := named.jsonNames(pkg, s); len(names) > 0 {
			at := positions.Position(s.Pos())
			structs = append(structs, fmt.Sprintf("%s/%s:%d %s", pkg, filepath.Base(at.Filename), at.Line, strings.Join(names, " ")))
		}
	}
	return structs
}

// namedStructs are struct types by qualified name, such as "store.Entry".
type namedStructs map[string]*ast.StructType

// jsonNames includes the fields of embedded structs, as encoding/json does.
func (named namedStructs) jsonNames(pkg string, s *ast.StructType) (names []string) {
	for _, field := range s.Fields.List {
		if field.Tag == nil {
			typeName := types.ExprString(field.Type)
			if !strings.Contains(typeName, ".") {
				typeName = pkg + "." + typeName
			}
			if embedded := named[typeName]; embedded != nil && len(field.Names) == 0 {
				embeddedPkg, _, _ := strings.Cut(typeName, ".")
				names = append(names, named.jsonNames(embeddedPkg, embedded)...)
			}
			continue
		}
		tag := reflect.StructTag(strings.Trim(field.Tag.Value, "`")).Get("json")
		if name, _, _ := strings.Cut(tag, ","); name != "" && name != "-" {
			names = append(names, name)
		}
	}
	return names
}

// Structs are matched by their fields, so they can be moved and renamed. This
// covers the optional fields that the commands of TestOutputs do not print.
func TestJSONFields(t *testing.T) {
	t.Parallel()
	var candidates [][]string
	for _, line := range jsonStructs(t, current) {
		candidates = append(candidates, strings.Fields(line)[1:])
	}
	onReleases(t, releases, func(t *testing.T, released *build) {
		var all []string
		for _, line := range released.recorded(t, "json.txt", jsonStructs) {
			position, names, _ := strings.Cut(line, " ")
			want := strings.Fields(names)
			all = append(all, want...)
			closest := want
			for _, got := range candidates {
				if lost := missing(want, got); len(lost) < len(closest) {
					closest = lost
				}
			}
			if len(closest) > 0 {
				t.Errorf("the released struct at %s has lost the JSON fields %q", position, closest)
			}
		}
		if !slices.Contains(all, "payload_base64") {
			t.Errorf("payload_base64 is not among the released fields: %q", all)
		}
	})
}

func migrationDigests(t *testing.T, b *build) (digests []string) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(b.dir(t), "migrate", "*", "0*.sql"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		digests = append(digests, fmt.Sprintf("%s %x", strings.TrimPrefix(path, b.dir(t)+"/"), sha256.Sum256([]byte(readFile(t, path)))))
	}
	return digests
}

// To change the schema, add a migration.
func TestReleasedMigrationsAreUnchanged(t *testing.T) {
	t.Parallel()
	requireRecordedKept(t, firstRelease, "migrations.txt", migrationDigests, "migrate/postgres/0001_outbox.up.sql")
}
