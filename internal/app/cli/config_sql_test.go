package cli

import (
	"os"
	"strings"
	"testing"
)

func TestCommandsReportMistakenSQLWithItsLine(t *testing.T) {
	t.Parallel()
	_, file := adoptedOrders(t, ",\n      payload: {sql: \"lower(payload)\"},\n      header_columns: [{name: h, sql: id + 1}]")
	valid, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if output := callOutput(t, "config", "validate", "-c", file); !strings.Contains(output, "is valid") || strings.Contains(output, "warning") {
		t.Errorf("config validate: %s", output)
	}
	for _, c := range []struct{ correct, mistake, want string }{
		{"lower(payload)", "lower(paylod)", "outrider.yaml:5: sources[0].table.payload: SQL logic error: no such column: paylod"},
		{"type: event_type", "type: kind", `outrider.yaml:4: sources[0].table.type: column "kind" does not exist`},
		{"header_columns: [{name: h, sql: id + 1}]", "attempts: payload", "outrider.yaml:6: sources[0].table.attempts: column payload has type text"},
		{"header_columns: [{name: h, sql: id + 1}]", "on_delivery: {Saga: x}", `outrider.yaml:6: sources[0].table.on_delivery.Saga: column "Saga" does not exist`},
		{"header_columns: [{name: h, sql: id + 1}]", `event_id: {sql: "hex(randomblob (16))"}`, "outrider.yaml:6: sources[0].table.event_id: uses randomblob"},
		{"id + 1", "id + 1)", `outrider.yaml:6: sources[0].table.header_columns[0]: the SQL has an unmatched ")"`},
	} {
		if err := os.WriteFile(file, []byte(strings.Replace(string(valid), c.correct, c.mistake, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, command := range []string{"config validate", "doctor", "migrate up", "run"} {
			code, stdout, stderr := runWithInput(t, "", append(strings.Fields(command), "-c", file)...)
			if output := strings.Join(strings.Fields(stdout+stderr), " "); code != exitFailed || !strings.Contains(output, c.want) {
				t.Errorf("%s: exit code %d\n%s", command, code, output)
			}
		}
	}
}

func TestValidateWarnsIfItCannotCheckSQL(t *testing.T) {
	t.Parallel()
	file, database := writeCheckedConfig(t, `table: {name: outbox, payload: {sql: "lower(body)"}, status: {}}`, "- {name: orders, log: {}}")
	if code, stdout, stderr := runWithInput(t, "", "config", "validate", "-c", file); code != 0 || !strings.Contains(stdout, "the mapping was not fully checked") {
		t.Errorf("exit code %d\n%s%s", code, stdout, stderr)
	}
	if _, err := os.Stat(database); err == nil {
		t.Error("the database was created")
	}
	if code, stdout, stderr := runWithInput(t, "", "migrate", "up", "-c", file); code != 0 {
		t.Errorf("migrate up without the application's table: exit code %d\n%s%s", code, stdout, stderr)
	}
}
