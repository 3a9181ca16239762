package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// TestOutputs repeats a scenario that was recorded with each release, and compares what scripts
// and monitoring read: exit codes, JSON structure, routes and metrics.
func TestOutputs(t *testing.T) {
	t.Parallel()
	facts := outputs(t, current)
	onReleases(t, releases, func(t *testing.T, released *build) {
		examples := []string{".sources[].destinations[].failed.n is float64", "exits with 2", "/readyz .ready is bool"}
		if released == firstRelease {
			examples = append(examples, "outrider_failed_events{destination,event_type,source}")
		}
		requireKept(t, released.recorded(t, "outputs.txt", outputs), facts, examples...)
	})
}

func outputs(t *testing.T, b *build) (facts []string) {
	t.Helper()
	d := newDeployment(t, "Postgres")
	facts = commandFacts(d, b, "migrate status --db DSN", "status --db DSN", "migrate up --db DSN")
	populate(d, b)
	d.newAddress()
	d.configure(bothTables)
	stop := resume(d, b)
	defer func() { _ = stop(os.Kill) }() // The error only reports the signal.
	for _, route := range []string{"/healthz", "/readyz"} {
		facts = append(facts, jsonShape(route+" ", get(d, route, ""))...)
	}
	get(d, "/", "")
	if b == firstRelease || b == current { // TestReferenceNames covers the metrics of later releases
		facts = append(facts, databaseMetrics(d)...)
	}
	if b != firstRelease {
		facts = append(facts, commandFacts(d, b, "failures --db DSN", "explain 2 --db DSN", "explain 999 --db DSN", "trace 1 --db DSN",
			"config explain -c FILE", "migrate grants --db DSN", "audit list --db DSN", "access token oncall")...)
	}
	facts = append(facts, commandFacts(d, b,
		"version", "unknown", "list --db DSN --limit 0", "show 999 --db DSN", "config validate -c FILE",
		"route test -c FILE --type T --aggregate-type a --aggregate-id 1", "migrate sql --dialect postgres",
		"migrate status --db DSN", "migrate down --db DSN", "adopt --db DSN --table shop_outbox",
		"status -c FILE", "status --db DSN --tasks", "list --db DSN --limit 4", "show 2 --db DSN",
		"retire native --dry-run --db DSN", "rebase --dry-run --db DSN", "retry --all --db DSN", "skip 4 --db DSN", "retry 2 --db DSN",
	)...)
	if b == firstRelease {
		return facts
	}
	return append(facts, commandFacts(d, b,
		"migrate up --set ops --db DSN", "redrive --db DSN", "redrive --all --dry-run -c FILE --source adopted", "ops show op-none --db DSN",
		"resume native --db DSN", "audit verify --db DSN --head 00", "archive list -c FILE --source native",
	)...)
}

func commandFacts(d *deployment, b *build, commands ...string) (facts []string) {
	d.t.Helper()
	for _, command := range commands {
		args := strings.Fields(command + " -o json")
		for i, arg := range args {
			args[i] = strings.NewReplacer("DSN", d.dsn, "FILE", d.config).Replace(arg)
		}
		cmd := exec.CommandContext(d.t.Context(), b.program(d.t, "outrider"), args...)
		out, err := cmd.Output()
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			facts = append(facts, jsonShape(command+" (standard error) ", string(exit.Stderr))...)
		} else if err != nil {
			d.t.Fatal(err)
		}
		facts = append(facts, fmt.Sprint(command, " exits with ", cmd.ProcessState.ExitCode()))
		facts = append(facts, jsonShape(command+" ", string(out))...)
	}
	return facts
}

// jsonShape lists the path and type of every value. Other text has no shape.
func jsonShape(path, text string) (facts []string) {
	var walk func(path string, value any)
	walk = func(path string, value any) {
		facts = append(facts, fmt.Sprintf("%s is %T", path, value))
		switch value := value.(type) {
		case map[string]any:
			// These optional fields depend on timing. TestJSONFields covers them.
			delete(value, "gone")
			delete(value, "notes")
			delete(value, "warnings")
			for name, member := range value {
				walk(path+"."+name, member)
			}
		case []any:
			for _, element := range value {
				walk(path+"[]", element)
			}
		}
	}
	var document any
	if json.Unmarshal([]byte(text), &document) == nil {
		walk(path, document)
	}
	return facts
}

// get waits until a route responds with 200 and a body that contains want.
func get(d *deployment, route, want string) (body string) {
	d.t.Helper()
	testkit.Eventually(d.t, func() error {
		response, err := http.Get("http://" + d.listen + route)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		data, err := io.ReadAll(response.Body)
		if body = string(data); err != nil || response.StatusCode != http.StatusOK || !strings.Contains(body, want) {
			return fmt.Errorf("%s does not contain %q: %s", route, want, response.Status)
		}
		return nil
	})
	return body
}

var (
	gaugeOrCounter = regexp.MustCompile(`(?m)^# TYPE (outrider_\w+) (gauge|counter)\n(\S+)`)
	labelValue     = regexp.MustCompile(`="[^"]*"`)
)

// databaseMetrics lists the type and labels of the daemon's own metrics. It omits
// the library's, some of which appear only after an error.
func databaseMetrics(d *deployment) (facts []string) {
	library := strings.Join(firstRelease.recorded(d.t, "names.txt", libraryNames), "\n")
	for _, m := range gaugeOrCounter.FindAllStringSubmatch(get(d, "/metrics", "outrider_partitions{"), -1) {
		if !strings.Contains(library, `"`+m[1]+`"`) {
			facts = append(facts, m[2]+" "+labelValue.ReplaceAllString(m[3], ""))
		}
	}
	return facts
}
