package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCommandsPrintNoSecretOfAWebhook(t *testing.T) {
	t.Parallel()
	const secret = "Zq7vW2pXk9"
	dir := t.TempDir()
	db := "sqlite:" + filepath.Join(dir, "shop.db")
	hook := "https://hooks.invalid/services/T1/" + secret
	text := fmt.Sprintf(`sources: [{name: shop, sqlite: {path: shop.db}}]
destinations:
  - {name: chat, http: {}, to: %[1]q, dead_letter: "%[1]s/Failed"}
  - {name: query, http: {}, to: "https://hooks.invalid/in?id={aggregate_id}&k=%[2]s"}
  - {name: routed, http: {}, routes: [{match: "type:A", to: "%[1]s/{header.tenant}"}, {to: "%[1]s/orders/{aggregate_id}"}]}
workers: [{name: mail, url: %[1]q}]
`, hook, secret)
	file, invalid := writeConfig(t, text), writeConfig(t, strings.ReplaceAll(text, "hooks.invalid", "hooks invalid"))
	written := filepath.Join(dir, "outrider.yaml")
	for command, want := range map[string]string{
		"config validate -c " + file:                                  "mail: https://hooks.invalid/services/[redacted]/[redacted]",
		"config validate -c " + invalid:                               "invalid target",
		"config explain -c " + file:                                   "https://hooks.invalid/in?[redacted]",
		"route test --type B --aggregate-id 42 -c " + file:            "[redacted]/orders/42",
		"route test --type A --aggregate-id 42 -c " + file:            "has no header.tenant",
		"dev --db " + db + " --to " + hook + "/{nothing}":             "nothing",
		"dev --db " + db + " --task-url " + hook + "?token=" + secret: "contains credentials",
	} {
		for _, format := range []string{"text", "json"} {
			_, out, errs := runWithInput(t, "", append(strings.Fields(command), "-o", format)...)
			if out += errs; strings.Contains(out, secret) || format == "text" && !strings.Contains(out, want) {
				t.Errorf("%s: want %q and no secret in:\n%s", command, want, out)
			}
		}
	}

	out := mustRun(t, "init", "-c", written, "--db", db, "--to", hook, "--task-url", hook)
	content, err := os.ReadFile(written)
	if err != nil || strings.Contains(out+string(content), secret) || !strings.Contains(out, "OUTRIDER_WEBHOOK_URL") || !strings.Contains(out, "OUTRIDER_TASK_URL") {
		t.Errorf("init: %v\n%s\n%s", err, out, content)
	}
}
