package config

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// costlyFile is at or beyond a limit. refusal is part of the error for the latter.
type costlyFile struct{ text, refusal string }

func costlyFiles() []costlyFile {
	const size = maxFile - 2000
	merges := "x-0: &a0 {k: v}\n"
	for i := range 11 {
		merges += fmt.Sprintf("x-%d: &a%[1]d {<<: [%s]}\n", i+1, strings.Repeat(fmt.Sprintf("*a%d,", i), 9)+fmt.Sprintf("*a%d], k%d: [*a%[1]d", i, i))
	}
	return []costlyFile{
		{testkit.Fill("[", size), "more than 64 levels"},
		{testkit.Fill("- ", size), "more than 64 levels"},
		{"? " + testkit.Fill("k", size/2) + "\n: [" + testkit.Fill("1,", size/8) + "]", "more than 1024 bytes"},
		{testkit.Fill("k§: 1\n", size), "more than 1000 keys"},
		{testkit.Fill("&a§ k§: 1\n", size), "more than 1000 keys"},
		{testkit.Fill("-\n", size), "more than 30000 values"},
		{testkit.Fill("a\n---\n", size), "more than 1000 documents"},
		{"a: [" + strings.Repeat("1,", maxValues-2), "invalid YAML"},
		{"a: |\n a" + testkit.Fill("\n", size), "250 times in a row"},
		{"a: " + testkit.Fill("<", size), "250 times in a row"},
		{"x-a: |\n " + testkit.Fill("a", size/4) + strings.Repeat("\n", maxRun+1), ""},
		{merges, "aliases expand"},
		{"x-a:\n" + strings.Repeat("-\n", maxValues-1), ""},
		{"x-" + testkit.Fill("k", maxPathBytes-2) + ": [" + strings.Repeat("1,", maxValues-2) + "]", ""},
		{"destinations:\n" + testkit.Fill("- {name: d§, log: {}, to: 'http://u:p§@h', mach: a}\n", size/4), ""},
		{minimal("  log: {}\n  to: '" + testkit.Fill("${A:-a}", size) + "'\n"), ""},
	}
}

func TestLimitsOnShape(t *testing.T) {
	t.Parallel()
	for _, c := range costlyFiles() {
		if _, problem := parse([]byte(c.text)); (problem == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(problem), c.refusal) {
			t.Errorf("%.60q: got %v, want %q", c.text, problem, c.refusal)
		}
	}
}

func TestVariablesAreLimited(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("a", maxVariableBytes/4)
	_, err := Parse("f", []byte("listen: ${A}${A}${A}\nsources: [{name: '${A}${A}'}]"), func(string) (string, bool) { return large, true })
	if !strings.Contains(fmt.Sprint(err), "environment variables expand to more than 4MiB") {
		t.Errorf("got %.200v", err)
	}
}

func FuzzDuration(f *testing.F) {
	for _, text := range []string{"1d12h", "P1W2DT3H4M5.5S", "106752d", testkit.Fill("1s", maxFile), testkit.Fill("9", maxFile) + "d", "PT" + testkit.Fill("1.", maxFile)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		testkit.LimitCost(t)
		got, err := ParseDuration(text)
		if want, stdErr := time.ParseDuration(text); stdErr == nil && (err != nil || got != want) || got < 0 && text[0] != '-' {
			t.Errorf("%.100q: got %v, %v", text, got, err)
		}
	})
}
