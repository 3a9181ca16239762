package connector

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// costlyFile is at or beyond a limit. refusal is part of the error for the latter.
type costlyFile struct{ text, refusal string }

func costlyFiles() []costlyFile {
	const (
		size      = 128 << 10
		resource  = "kind: KafkaConnector\n"
		script    = `curl {"name": "x", "connector.class": "C"} `
		connector = "connector.class=PostgresConnector\ntransforms=r\ntransforms.r.type=" + eventRouter + "\n"
		predicate = "transforms.r.predicate=p\npredicates.p.type=TopicNameMatches\npredicates.p.pattern="
	)
	merges := resource + "a0: &a0 {k: v}\n"
	for i := range 11 {
		merges += fmt.Sprintf("a%d: &a%[1]d {%s}\n", i+1, testkit.Fill(fmt.Sprintf("k§: {<<: *a%d}, ", i), 160))
	}
	embedded := "connector.class " + eventRouter
	for range maxFileDepth {
		embedded = fmt.Sprintf("[%q]", embedded)
	}
	return []costlyFile{
		{merges, "aliases expand"},
		{resource + testkit.Fill("---\na: &a [1,1,1,1,1,1,1,1,1]\nb: [*a,*a,*a,*a,*a,*a,*a,*a]\n", size), "aliases expand"},
		{resource + "spec: " + testkit.Fill("[", size), "more than 64 levels"},
		{embedded, "more than 4 levels"},
		{"[" + testkit.Fill(`{"connector.class": "C"},`, size) + "]", "more than 1000 connectors"},
		{`{"connector.class": "C", "` + testkit.Fill("k", size/2) + `": {` + testkit.Fill(`"§": 1,`, size/2) + "}}", "more than 512 bytes"},
		{connector + testkit.Fill("k§=1\n", size), "more than 500 options"},
		{connector + "table.include.list=" + testkit.Fill("t§,", size), "more than 16384 bytes"},
		{connector + "transforms=" + testkit.Fill("r,", maxValueBytes), "more than 100 transformations"},
		{connector + predicate + `\\pL{20}` + "\ntable.include.list=" + testkit.Fill("s.t§,", maxValueBytes), "more than 1000000 steps"},
		{connector + "transforms.r.route.topic.regex=" + testkit.Fill(`\\pL{900}`, 4000), "steps"},
		{connector + "table.include.list=" + testkit.Fill("s", maxValueBytes/2) + "(" + testkit.Fill("a|", maxValueBytes/4) + ")", ""},
		{connector + "slot.name=" + testkit.Fill("${v§}", maxValueBytes) + "\ntransforms.r.route.topic.replacement=" + testkit.Fill("${", maxValueBytes), ""},
		{script + `{"name": ` + testkit.Fill("/* ", size), ""},
		{script + `{"name": ` + testkit.Fill("${", size), ""},
		{script + `{"name": ` + testkit.Fill("{{", size), ""},
		{script + `{"name": ` + testkit.Fill(`"{{"`, size), ""},
		{script + `{"name": ` + testkit.Fill(`"\`, size), ""},
		{script + testkit.Fill(`{#{"name":1}`, size), ""},
		{script + testkit.Fill(`'${'$a'`, size), ""},
		{resource + testkit.Fill("{{/*}}\n", size), ""},
		{testkit.Fill("[]\n", size), ""},
		{`'connector.class'='C' ` + testkit.Fill(`'a'="b" `, size), ""},
	}
}

func TestLimits(t *testing.T) {
	t.Parallel()
	for _, c := range costlyFiles() {
		if c.refusal == "" {
			continue // FuzzImport limits its cost
		}
		file, err := Parse([]byte(c.text))
		if err == nil {
			_, err = Convert(t.Context(), file, Options{})
		}
		if !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%.200q: got %.200v, want %q", c.text, err, c.refusal)
		}
	}
}
