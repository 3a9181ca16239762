package cli

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestCompletionInBash(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	script := mustRun(t, "completion", "bash") + `COMP_LINE=$2 COMP_POINT=${#2}; _outrider "$1"; echo "${COMPREPLY[*]}"`
	for typed, want := range map[string]string{
		"mig":                                "migrate",
		"-o json config va":                  "validate",
		"migrate up --db mysql://h:1/d --pa": "--payload",
		"migrate up --payload ":              "bytea json",
		"migrate up --tasks --set=ta":        "tasks",
		"completion ":                        "bash zsh fish",
		"completion bash ":                   "",
		"run -c ":                            "",
		"run --until":                        "",
		"__":                                 "",
	} {
		bash := exec.CommandContext(t.Context(), "bash", "-c", script, "bash", self, "outrider "+typed)
		bash.Env = append(os.Environ(), asProgram+"=1")
		if got, err := bash.CombinedOutput(); err != nil || strings.TrimSpace(string(got)) != want {
			t.Errorf("%q: got %q, %v; want %q", typed, got, err, want)
		}
	}
}
