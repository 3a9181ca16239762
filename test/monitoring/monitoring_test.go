package monitoring

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

const (
	rulesFile     = "deploy/prometheus/alerts.yaml"
	ruleTestsFile = "deploy/prometheus/alerts_test.yaml"
	dashboardFile = "deploy/grafana/outrider.json"
)

func promtool(t *testing.T, args ...string) {
	t.Helper()
	if _, err := exec.LookPath("promtool"); err != nil && os.Getenv("CI")+os.Getenv("OUTRIDER_TEST_REQUIRE") == "" {
		t.Skip("promtool is missing; install it with: scripts/need promtool:prometheus")
	}
	cmd := exec.CommandContext(t.Context(), "promtool", args...)
	cmd.Dir = "../.."
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s", cmd, err, out)
	}
}

func TestAlerts(t *testing.T) {
	tests := doctest.Read(t, ruleTestsFile).Text
	for _, rule := range strings.Split(doctest.Read(t, rulesFile).Text, "- alert: ")[1:] {
		name, _, _ := strings.Cut(rule, "\n")
		if !strings.Contains(tests, "alertname: "+name+"\n") {
			t.Errorf("%s has no test", name)
		}
	}
	promtool(t, "test", "rules", ruleTestsFile)
}

// Each alert links to a page that names it, and a page names only the alerts that link to it.
func TestRunbookLinks(t *testing.T) {
	link, alertName := regexp.MustCompile(`runbook_url: \S+/(docs/runbook/[a-z-]+\.md)\n`), regexp.MustCompile(`\bOutrider[A-Z]\w+`)
	pageOf := map[string]string{}
	for _, rule := range strings.Split(doctest.Read(t, rulesFile).Text, "- alert: ")[1:] {
		name, _, _ := strings.Cut(rule, "\n")
		match := link.FindStringSubmatch(rule)
		if match == nil {
			t.Fatalf("%s has no link to the runbook", name)
		}
		pageOf[name] = match[1]
		if !slices.Contains(doctest.Read(t, match[1]).Spans(), name) {
			t.Errorf("%s does not name %s", match[1], name)
		}
	}
	index := doctest.Read(t, "docs/runbook/README.md")
	for _, page := range doctest.Pages(t) {
		file, inRunbook := strings.CutPrefix(page.Path, "docs/runbook/")
		if !inRunbook || page.Path == index.Path {
			continue
		}
		if !strings.Contains(index.Text, "]("+file+")") {
			t.Errorf("%s has no link to %s", index.Path, file)
		}
		for _, name := range alertName.FindAllString(page.Text, -1) {
			if pageOf[name] != page.Path {
				t.Errorf("%s names %s, which does not link to it", page.Path, name)
			}
		}
	}
}

func TestDashboardQueriesParse(t *testing.T) {
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal([]byte(doctest.Read(t, dashboardFile).Text), &dashboard); err != nil || len(dashboard.Panels) == 0 {
		t.Fatalf("the dashboard has no panels: %v", err)
	}
	rules := []byte("groups:\n- name: dashboard\n  rules:\n")
	for i, panel := range dashboard.Panels {
		for j, target := range panel.Targets {
			rules = fmt.Appendf(rules, "  - {record: panel_%d_%d, expr: %q}\n", i, j, strings.ReplaceAll(target.Expr, "$__rate_interval", "1m"))
		}
	}
	file := filepath.Join(t.TempDir(), "rules.yaml")
	if err := os.WriteFile(file, rules, 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", file)
}

// The daemon's tests check that the reference lists exactly the registered metrics,
// and internal/testkit/layout checks the metrics that the manual names.
func TestMetricsExist(t *testing.T) {
	reference := doctest.Read(t, "docs/reference/metrics.md").Text
	metric := regexp.MustCompile(`\boutrider_\w+`)
	for _, file := range []string{rulesFile, ruleTestsFile, dashboardFile} {
		for _, name := range metric.FindAllString(doctest.Read(t, file).Text, -1) {
			row := "| `" + name + "` |"
			if histogram, ok := strings.CutSuffix(name, "_bucket"); ok {
				row = "| `" + histogram + "` | histogram"
			}
			if !strings.Contains(reference, row) {
				t.Errorf("%s uses %s, which is not registered", file, name)
			}
		}
	}
}
