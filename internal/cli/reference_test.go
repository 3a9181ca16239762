package cli

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

func commandTree(t *testing.T) *kong.Node {
	t.Helper()
	parser, err := newParser(&commands{}, &app{out: io.Discard, err: io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	return parser.Model.Node
}

// The command reference is generated from the parser's model, like --help.
func TestReference(t *testing.T) {
	t.Parallel()
	const header = "\n| Option | Description |\n|---|---|\n"
	root := commandTree(t)
	uses := map[string]int{}
	for _, command := range root.Leaves(true) {
		for _, f := range command.Flags {
			uses[flagRow(f)]++
		}
	}

	// A flag that more than two commands have is described once.
	var common, sections strings.Builder
	for _, f := range root.Flags {
		common.WriteString(flagRow(f))
	}
	for _, command := range root.Leaves(true) {
		fmt.Fprintf(&sections, "\n## %s\n\n%s\n", command.FullPath(), strings.TrimSpace(command.Help+"\n\n"+command.Detail))
		var rows, shared []string
		for _, arg := range command.Positional {
			rows = append(rows, doctest.Row("`"+arg.Summary()+"`", arg.Help))
		}
		for _, f := range command.Flags {
			switch row := flagRow(f); {
			case f.Hidden:
			case uses[row] <= 2:
				rows = append(rows, row)
			default:
				shared = append(shared, "`--"+f.Name+"`")
				if !strings.Contains(common.String(), row) {
					common.WriteString(row)
				}
			}
		}
		if len(rows) > 0 {
			sections.WriteString(header + strings.Join(rows, ""))
		}
		if len(shared) > 0 {
			fmt.Fprintf(&sections, "\n[Common options](#common-options): %s.\n", strings.Join(shared, ", "))
		}
	}
	doctest.CheckGenerated(t, "docs/reference/cli.md", "\n## Common options\n"+header+common.String()+sections.String(), *update)
}

func flagRow(f *kong.Flag) string {
	if f.Hidden {
		return ""
	}
	help := f.Help
	if f.Required {
		help += " Required."
	}
	if len(f.Envs) > 0 {
		help += " Environment: `" + strings.Join(f.Envs, "`, `") + "`."
	}
	return doctest.Row("`"+f.String()+"`", help)
}
