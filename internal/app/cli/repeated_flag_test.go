package cli

import (
	"io"
	"strings"
	"testing"
)

func TestRepeatedFlagWarns(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]bool{"--set ops": false, "--set ops --set tasks": true} {
		var stderr strings.Builder
		code := Run(t.Context(), strings.Fields("migrate sql --dialect sqlite "+flags), nil, io.Discard, &stderr)
		if code != exitOK || strings.Contains(stderr.String(), "--set is repeated") != want {
			t.Errorf("%s: exit code %d, %q", flags, code, stderr.String())
		}
	}
}
