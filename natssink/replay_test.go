package natssink

import (
	"testing"

	"github.com/outrider-dev/outrider/sink"
)

func TestEachReplayIsStoredOnce(t *testing.T) {
	url := embedded(t)
	js := jetStream(t, url)
	name := newStream(t, js)
	s, subject := closeLater(t, open(t, Config{URLs: []string{url}})), name+".a"
	for i, operation := range []string{"", "first", "second"} {
		m := message(subject, "1", "k")
		if operation != "" {
			m.Headers = map[string]string{"replay_id": operation}
		}
		for range 2 { // the second is a retry
			want(t, operation, publishUntilAnswered(s, m), sink.Delivered, sink.ClassNone)
		}
		if n := stored(t, js, name, subject); n != uint64(i+1) {
			t.Errorf("after the operation %q, the stream has %d messages, want %d", operation, n, i+1)
		}
	}
}
