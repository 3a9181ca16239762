package regexlimit

import (
	"fmt"
	"strings"
	"testing"
)

func TestCompile(t *testing.T) {
	t.Parallel()
	for source, want := range map[string]string{
		`^(?<name>[\w.-]{1,255})\.\pL+$`: "<nil>",
		`^\pL{1,255}$`:                   "expands to more than 20000",
		strings.Repeat(`a{1000}`, 21):    "expands to more than 20000",
		strings.Repeat("a", MaxBytes):    "<nil>",
		strings.Repeat("a", MaxBytes+1):  "longer than 4096 bytes",
		`(`:                              "missing closing )",
	} {
		if _, _, err := Compile(source); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.40s: got %v, want %s", source, err, want)
		}
	}
}
