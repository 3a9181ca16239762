package setup

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/term"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/app/adopt/pollquery"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/rowstore"
)

const skipAnswer = "skip"

// dialog asks questions on standard error, so that standard output can be redirected to a file.
type dialog struct {
	answers *bufio.Scanner
	out     io.Writer
	ended   bool // the input has ended
	// mentionQuery is true until the user has passed --query or was told about it.
	mentionQuery bool
}

// dialog returns nil if the command must not ask.
func (c *Adopt) dialog(t *selection.Table) *dialog {
	in, inIsFile := t.In.(*os.File)
	out, outIsFile := t.Err.(*os.File)
	if c.NoInput || c.Check || t.JSON || !inIsFile || !outIsFile || !term.IsTerminal(int(in.Fd())) || !term.IsTerminal(int(out.Fd())) {
		return nil
	}
	return &dialog{answers: bufio.NewScanner(in), out: out, mentionQuery: !t.Given["query"]}
}

func (d *dialog) printf(format string, args ...any) {
	fmt.Fprintln(d.out, adopt.Comment(fmt.Sprintf(format, args...))) // the texts contain values from the table
}

// prompt repeats until accept takes an answer. It reports false after skip or at the end of the input.
func (d *dialog) prompt(label string, accept func(answer string) error) bool {
	for !d.ended {
		fmt.Fprint(d.out, adopt.Comment(label)+"> ")
		if d.ended = !d.answers.Scan(); d.ended {
			fmt.Fprintln(d.out)
			break
		}
		answer := strings.TrimSpace(d.answers.Text())
		if answer == skipAnswer {
			break
		}
		err := accept(answer)
		if err == nil {
			return true
		}
		d.printf("%s", output.Line(err.Error(), 500))
		if hint := outrider.Hint(err); hint != "" {
			d.printf("hint: %s", output.Line(hint, 500))
		}
	}
	return false
}

// bindPlaceholders asks for the value of each placeholder, until one is skipped.
func (d *dialog) bindPlaceholders(q *pollquery.Query) {
	for open := q.Placeholders(); len(open) > 0; open = q.Placeholders() {
		fmt.Fprintln(d.out)
		name := cmp.Or(open[0].Column, "value")
		d.printf("The query has a placeholder in: %s", open[0].Condition)
		d.printf("Which value does the publisher pass?")
		d.printf("  Write it in SQL, such as 'PENDING', 5 or current_timestamp. Write a time relative to current_timestamp.")
		if !d.prompt(name, q.Bind) {
			return
		}
	}
}

// complete asks each open question once, and then offers the assumptions. An answer can add and
// remove questions. check compares a mapping with its table.
func (d *dialog) complete(r *adopt.Report, check func(rowstore.Table) error) {
	var asked []string
	first := true
	for !d.ended {
		open := slices.DeleteFunc(r.Questions(), func(q adopt.Question) bool { return slices.Contains(asked, q.Key) })
		if len(open) == 0 {
			if !d.changeAssumption(r, check) {
				break
			}
			continue
		}
		if first {
			d.printf("Answer with the number of a choice, or with a value as in a configuration file. To answer later in the file, type %s.", skipAnswer)
		}
		first = false
		if !d.ask(r, open[0], check) || open[0].Key != adopt.IgnoreKey { // that one is repeated for the remaining columns
			asked = append(asked, open[0].Key)
		}
	}
	if keys := requiredKeys(r); len(keys) > 0 {
		d.printf("Still required in the output: %s.", strings.Join(keys, ", "))
	}
}

// requiredKeys returns the keys of the open questions.
func requiredKeys(r *adopt.Report) (keys []string) {
	for _, q := range r.Questions() {
		keys = append(keys, q.Key)
	}
	return keys
}

// changeAssumption lists the assumptions, and reports whether the user chose one to change.
func (d *dialog) changeAssumption(r *adopt.Report, check func(rowstore.Table) error) bool {
	if len(r.Assumptions) == 0 {
		return false
	}
	fmt.Fprintln(d.out)
	d.printf("%s", assumedHeading)
	for i, x := range r.Assumptions {
		d.printf("  %d) %s (%s)", i+1, x.Text, x.Key)
	}
	chosen := -1
	d.prompt("Number to change, or Enter to accept all", func(typed string) error {
		chosen = slices.IndexFunc(r.Assumptions, func(x adopt.Assumption) bool { return x.Key == typed })
		if n, err := strconv.Atoi(typed); err == nil && n >= 1 && n <= len(r.Assumptions) {
			chosen = n - 1
		}
		if chosen < 0 && typed != "" {
			return fmt.Errorf("enter a number from 1 to %d", len(r.Assumptions))
		}
		return nil
	})
	if chosen >= 0 {
		d.ask(r, r.Assumptions[chosen].Question(), check)
	}
	return chosen >= 0
}

// ask reports whether the question was answered.
func (d *dialog) ask(r *adopt.Report, q adopt.Question, check func(rowstore.Table) error) bool {
	fmt.Fprintln(d.out)
	d.printf("%s", q.Text)
	for _, evidence := range q.Evidence {
		d.printf("  %s", evidence)
	}
	if d.mentionQuery && slices.Contains([]string{"status.pending", "where", "min_age"}, q.Key) {
		d.mentionQuery = false
		d.printf("  To derive the selected rows and their order, run adopt with --query and your publisher's SELECT statement.")
	}
	label := q.Key
	for i, choice := range q.Choices {
		text := choice.Answer
		if effect := choice.Effect(); effect != "" {
			text += "  (" + effect + ")"
		}
		d.printf("  %d) %s", i+1, text)
	}
	if i := slices.IndexFunc(q.Choices, func(c adopt.Choice) bool { return c.Answer == q.Default }); i >= 0 {
		label += fmt.Sprintf(" [%d]", i+1)
	} else if q.Default != "" {
		label += " [" + q.Default + "]"
	}
	return d.prompt(label, func(typed string) error {
		answer, err := ResolveAnswer(q, typed)
		if err == nil && answer != typed && q.Key == adopt.IgnoreKey {
			answer, err = d.fillIn(answer)
		}
		if err != nil {
			return err
		}
		key, value := adopt.AnsweredKey(q.Key, answer)
		revised := *r
		if err := revised.Answer(q.Key, answer); err != nil {
			return err
		}
		// The mapping can still be incomplete, so only an error about this key counts.
		if err := check(revised.Present()); err != nil && value != adopt.None && (strings.Contains(err.Error(), key+": ") || strings.Contains(err.Error(), key+` "`)) {
			return err
		}
		*r = revised
		d.printf("  %s: %s", key, value)
		return nil
	})
}

// fillIn asks for the column or the condition that a choice leaves open.
func (d *dialog) fillIn(choice string) (string, error) {
	key, value := adopt.AnsweredKey(adopt.IgnoreKey, choice)
	for _, placeholder := range []string{adopt.AnyColumn, adopt.AnyCondition} {
		if key != adopt.IgnoreKey && strings.Contains(value, placeholder) && !d.prompt(strings.ToLower(placeholder), func(typed string) error {
			choice = strings.Replace(choice, placeholder, typed, 1)
			return nil
		}) {
			return "", errors.New("choose another answer, or " + skipAnswer)
		}
	}
	return choice, nil
}

// ResolveAnswer replaces an empty answer with the default, and a number with its choice.
func ResolveAnswer(q adopt.Question, typed string) (string, error) {
	n, err := strconv.ParseUint(typed, 10, 31)
	switch {
	case typed == "" && q.Default == "":
		return "", errors.New("this question has no default; enter an answer, or " + skipAnswer)
	case typed == "":
		return q.Default, nil
	case typed == "none" && !slices.ContainsFunc(q.Choices, func(c adopt.Choice) bool { return c.Answer == typed }):
		return adopt.None, nil
	case len(q.Choices) == 0 || err != nil:
		return typed, nil //nolint:nilerr // the answer is a value, not the number of a choice
	case n < 1 || int(n) > len(q.Choices):
		return "", fmt.Errorf("there is no choice %d; to enter this number as a value, type \"%d\"", n, n)
	}
	return q.Choices[n-1].Answer, nil
}
