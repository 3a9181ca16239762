package cli

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestVerifyNotesMessagesWithoutAnID(t *testing.T) {
	t.Parallel()
	const note = "without the event ID header"
	t.Run("publisher omits the header", func(t *testing.T) {
		t.Parallel()
		verifyCase{edit: func(*kgo.Record, string) {}, fast: true, note: note}.check(t, "postgres")
	})
	t.Run("publisher sends the header", func(t *testing.T) {
		t.Parallel()
		s := newOldSystem(t, "postgres", verifyCase{fast: true, edit: func(r *kgo.Record, _ string) { r.Headers = []kgo.RecordHeader{{Key: "id", Value: []byte("1")}} }})
		s.run(t)
		if _, out := runVerify(t, s.configFile(t, s.dsn), "--rows=40", "--patience=1m", "--ignore-header=id"); strings.Contains(out, note) || !strings.Contains(out, "Outrider adds these headers") {
			t.Error(out)
		}
	})
}
