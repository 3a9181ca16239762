package output

import (
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/text/shell"
)

// bare are commands as other packages name them: they do not know how the
// database was named. It matches command syntax only, never the surrounding text.
var bare = regexp.MustCompile(`outrider (?:migrate (?:up|status|down|truncate|doorbell on)|ops (?:show|approve|pause|resume|cancel) [\w-]+|(?:redrive|discard(?: --as-published)?) --where (?:FILTER|state:expired) --dry-run|discard --tasks --where 'state:failed row:[\d,]+' --dry-run|(?:retry|skip) ID|adopt --table outbox_events|rebase (?:--force )?--dry-run|rebase|status|capture (?:resync|remove)|archive forget NAME|cleanup (?:run|history|resume))(?: --set (?:rows|tasks|inbox|ops|capture|all))?(?: --to \d+| --release \d+\.\d+\.\d+)?(?: --db DSN)?(` + schemaInHint + `)?`)

// schemaInHint matches the --schema flag that packages migrate and pgstore add. The selection's flags replace it.
const schemaInHint = ` --schema=(?:'[^']*'|\\'|[^\s;'])+`

// narrowingFlags matches the flags at the end of a selection that choose one of its tables.
var narrowingFlags = regexp.MustCompile(`(?: --source [\w.-]+| --copies| --tasks)+$`)

// releaseCommand matches the start of the command that releases archives.
const releaseCommand = "outrider cleanup run --dry-run --table "

// RunnableRelease completes the command that releases archives, unless flags select the source in a way that it does not accept.
func RunnableRelease(hint, flags string) string {
	if strings.HasPrefix(flags, " --db ") || strings.HasPrefix(flags, " --server") {
		return hint
	}
	return strings.Replace(hint, releaseCommand, "outrider cleanup run"+strings.TrimSuffix(flags, " --tasks")+" --dry-run --table ", 1)
}

// Runnable is a hint whose commands can be run as they are printed.
func Runnable(hint, flags string) string {
	if flags == "" {
		return hint
	}
	hint = RunnableRelease(hint, flags)
	var b strings.Builder
	from := 0
	for _, at := range bare.FindAllStringSubmatchIndex(hint, -1) {
		rest, end, schema := hint[at[1]:], at[1], ""
		if at[2] >= 0 {
			end, schema = at[2], hint[at[2]:at[3]]
		}
		b.WriteString(strings.TrimSuffix(hint[from:end], " --db DSN"))
		from = at[1]
		named := false
		for _, flag := range []string{" --", " -c ", "-"} {
			named = named || strings.HasPrefix(rest, flag)
		}
		switch {
		case named, strings.HasPrefix(flags, " --server") && DatabaseOnly(hint[at[0]:at[1]]):
			b.WriteString(schema)
		case strings.Contains(hint[at[0]:at[1]], " --release "): // covers all tables
			b.WriteString(narrowingFlags.ReplaceAllString(flags, ""))
		case strings.Contains(hint[at[0]:at[1]], " --set "), strings.Contains(hint[at[0]:at[1]], " --tasks "): // makes --tasks redundant
			b.WriteString(strings.TrimSuffix(flags, " --tasks"))
		default:
			b.WriteString(flags)
		}
	}
	return b.String() + hint[from:]
}

// Quote makes a word for a shell, if it needs to.
func Quote(s string) string { return shell.Quote(s) }

// Option gives a flag its value; one that begins with - would be taken for another.
func Option(name, value string) string {
	if strings.HasPrefix(value, "-") {
		return " --" + name + "=" + Quote(value)
	}
	return " --" + name + " " + Quote(value)
}

// OptionIfSet is Option, or "" for an empty value.
func OptionIfSet(name, value string) string {
	if value == "" {
		return ""
	}
	return Option(name, Printable(value))
}

// remedyCommand matches a command that follows a colon, up to an unquoted semicolon. Its second
// group has the arguments that follow --.
var remedyCommand = regexp.MustCompile(
	`(: outrider (?:failures|list|show|doctor|(?:explain|skip) --batch|retry|resume|retire|replay|redrive|discard|restore)\b(?:'[^']*'|\\'|[^';])*?)( -- (?:'[^']*'|\\'|[^';])*)?(;|$)`)

// WithFlags completes the commands in a fix with the flags that select its table.
func WithFlags(fix, flags string) string {
	return Runnable(remedyCommand.ReplaceAllString(fix, "${1}"+strings.ReplaceAll(flags, "$", "$$")+"${2}${3}"), flags)
}

// WithRunnableHint applies runnable to the hint of err.
func WithRunnableHint(err error, flags string) error {
	if hint := outrider.Hint(err); hint != "" {
		return outrider.WithHint(err, Runnable(hint, flags))
	}
	return err
}

// DatabaseOnly reports whether a command needs its own database connection.
func DatabaseOnly(fullPath string) bool {
	words := strings.Fields(fullPath)
	return len(words) > 1 && slices.Contains([]string{"migrate", "adopt", "retire", "rebase", "capture"}, words[1]) ||
		strings.HasPrefix(fullPath, "outrider archive forget")
}
