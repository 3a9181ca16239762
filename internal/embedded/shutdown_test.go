package embedded

import (
	"testing"
	"time"
)

func TestShutdownWait(t *testing.T) {
	t.Parallel()
	const file = `relay: {soft_timeout: 90s}`
	for name, c := range map[string]struct {
		property, file string
		want           time.Duration
	}{
		"default":  {"", "", 20 * time.Second},
		"file":     {"", file, 90 * time.Second},
		"property": {"45000ms", file, 45 * time.Second},
		"no wait":  {"0ms", file, 0},
	} {
		s := application()
		s.FileText, s.Properties = c.file, map[string]string{}
		if c.property != "" {
			s.Properties[shutdownWaitProperty] = c.property
		}
		files := &certificateFiles{onlyNames: true}
		draft, err := configure(s, files, &login{files: files}, func(string) {})
		if err != nil {
			t.Fatal(name, err)
		}
		parsed, err := draft.Parse()
		if err != nil {
			t.Fatal(name, err)
		}
		if got := max(0, parsed.Relay.SoftTimeout); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
