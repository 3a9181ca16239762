package cli

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

func commandTree(t *testing.T) *kong.Node {
	t.Helper()
	parser, err := newParser(&commands{}, &command.Invocation{Printer: output.Printer{Out: io.Discard, Err: io.Discard}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return parser.Model.Node
}

// The command reference is generated from the parser's model, like --help.
func TestReference(t *testing.T) {
	t.Parallel()
	root := commandTree(t)
	w := referenceWriter{uses: map[string]int{}, links: map[string]string{}}
	for _, command := range root.Leaves(true) {
		for _, f := range visibleFlags(command) {
			w.uses[flagRow(f)]++
		}
	}
	w.commonOptions(t, root)
	for _, command := range root.Leaves(true) {
		w.command(command)
	}
	doctest.CheckGenerated(t, "docs/reference/cli.md", w.String(), *update)
}

const optionsHeader = "\n| Option | Description |\n|---|---|\n"

// referenceWriter describes a flag once if more than two commands have it. The keys of its maps are flags' rows, or paragraphs.
type referenceWriter struct {
	strings.Builder
	uses  map[string]int
	links map[string]string
}

// commonOptions writes the global flags, and those that at least ten commands have.
func (w *referenceWriter) commonOptions(t *testing.T, root *kong.Node) {
	t.Helper()
	w.WriteString("\n## Common options\n" + optionsHeader)
	for _, f := range visibleFlags(root) {
		w.WriteString(flagRow(f))
	}
	listed := map[string]bool{}
	for _, command := range root.Leaves(true) {
		for _, f := range visibleFlags(command) {
			row := flagRow(f)
			if w.uses[row] < 10 || w.links[row] != "" {
				continue
			}
			if listed[f.Name] {
				t.Errorf("the common option --%s has several descriptions", f.Name)
			}
			listed[f.Name], w.links[row] = true, "[Common options](#common-options)"
			w.WriteString(row)
		}
	}
}

func (w *referenceWriter) command(command *kong.Node) {
	name := command.FullPath()
	fmt.Fprintf(w, "\n## %s\n\n%s\n", name, strings.TrimSpace(command.Help+"\n\n"+w.detail(command)))
	var rows []string
	for _, arg := range command.Positional {
		rows = append(rows, doctest.Row("`"+arg.Summary()+"`", arg.Help))
	}
	shared := map[string][]string{}
	for _, f := range visibleFlags(command) {
		row := flagRow(f)
		if link := w.links[row]; link != "" {
			shared[link] = append(shared[link], "`--"+f.Name+"`")
			continue
		}
		rows = append(rows, row)
		if w.uses[row] > 2 {
			w.links[row] = fmt.Sprintf("As for [%s](#%s)", name, strings.ReplaceAll(name, " ", "-"))
		}
	}
	if len(rows) > 0 {
		w.WriteString(optionsHeader + strings.Join(rows, ""))
	}
	for _, link := range slices.Sorted(maps.Keys(shared)) {
		fmt.Fprintf(w, "\n%s: %s.\n", link, strings.Join(shared[link], ", "))
	}
}

// detail returns a command's description, with a link in place of each long paragraph that an earlier command has.
func (w *referenceWriter) detail(command *kong.Node) string {
	name, paragraphs := command.FullPath(), strings.Split(command.Detail, "\n\n")
	for i, text := range paragraphs {
		if link := w.links[text]; link != "" {
			paragraphs[i] = link
		} else if len(text) > 200 {
			w.links[text] = fmt.Sprintf("It is used like [%s](#%s).", name, strings.ReplaceAll(name, " ", "-"))
		}
	}
	return strings.Join(paragraphs, "\n\n")
}

func visibleFlags(command *kong.Node) []*kong.Flag {
	return slices.DeleteFunc(slices.Clone(command.Flags), func(f *kong.Flag) bool { return f.Hidden })
}

func flagRow(f *kong.Flag) string {
	help := f.Help
	if f.Required {
		help += " Required."
	}
	if len(f.Envs) > 0 {
		help += " Environment: `" + strings.Join(f.Envs, "`, `") + "`."
	}
	return doctest.Row("`"+f.String()+"`", help)
}
