// Package completion completes command lines in bash, zsh and fish.
//
// The scripts call the program for their candidates, so an installed script never becomes outdated.
package completion

import (
	"embed"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

//go:embed outrider.bash outrider.zsh outrider.fish
var scripts embed.FS

// Script returns the completion script for a shell.
func Script(shell string) ([]byte, error) { return scripts.ReadFile("outrider." + shell) }

// Candidate is a possible completion.
type Candidate struct{ Word, Help string }

// Candidates completes the last of words, which are the arguments up to the cursor.
// If there are none, the scripts complete file names.
func Candidates(root *kong.Node, words []string) []Candidate {
	last := len(words) - 1
	if last < 0 || slices.Contains(words[:last], "--") {
		return nil
	}
	at := cursor{command: root}
	for _, word := range words[:last] {
		at.advance(word)
	}
	return slices.DeleteFunc(at.candidates(words[last]), func(c Candidate) bool { return !strings.HasPrefix(c.Word, words[last]) })
}

// cursor is a position in the command grammar.
type cursor struct {
	command   *kong.Node
	pending   *kong.Flag // awaits its value
	arguments int        // positional arguments so far
}

func (c *cursor) advance(word string) {
	child := slices.IndexFunc(c.command.Children, func(n *kong.Node) bool { return n.Name == word })
	switch {
	case c.pending != nil:
		c.pending = nil
	case strings.HasPrefix(word, "-"):
		if f := c.flag(word); f != nil && !f.IsBool() {
			c.pending = f
		}
	case child >= 0:
		c.command = c.command.Children[child]
	default:
		c.arguments++
	}
}

func (c *cursor) flags() []*kong.Flag { return slices.Concat(c.command.AllFlags(true)...) }

func (c *cursor) flag(word string) *kong.Flag {
	for _, f := range c.flags() {
		if word == "--"+f.Name || word == "-"+string(f.Short) {
			return f
		}
	}
	return nil
}

func (c *cursor) candidates(word string) (all []Candidate) {
	switch name, _, hasValue := strings.Cut(word, "="); {
	case c.pending != nil:
		return values(c.pending.Value, "")
	case hasValue && c.flag(name) != nil:
		return values(c.flag(name).Value, name+"=")
	case strings.HasPrefix(word, "-"):
		for _, f := range c.flags() {
			all = append(all, Candidate{"--" + f.Name, f.Help})
		}
	case c.arguments < len(c.command.Positional):
		return values(c.command.Positional[c.arguments], "")
	default:
		for _, child := range c.command.Children {
			if !child.Hidden {
				all = append(all, Candidate{child.Name, child.Help})
			}
		}
	}
	return all
}

// values returns the choices in an enum, or in a placeholder such as bytea|json.
func values(v *kong.Value, prefix string) (all []Candidate) {
	choices := v.EnumSlice()
	if v.Enum == "" && strings.Contains(v.Tag.PlaceHolder, "|") {
		choices = strings.Split(v.Tag.PlaceHolder, "|")
	}
	for _, choice := range choices {
		if choice != "" {
			all = append(all, Candidate{Word: prefix + choice})
		}
	}
	return all
}
