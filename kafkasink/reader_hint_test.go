package kafkasink

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/outrider-dev/outrider"
)

func TestReaderHintFollowsTheError(t *testing.T) {
	for refusal, want := range map[error]string{kerr.TopicAuthorizationFailed: hintRead, kerr.LeaderNotAvailable: ""} {
		r := &reader{topics: map[string]*topicInfo{"orders": {refuse: new(judge(refusal).result(refusal, false))}}}
		if _, err := r.topic(t.Context(), "orders"); err == nil || outrider.Hint(err) != want {
			t.Errorf("%v has the hint %q, want %q", err, outrider.Hint(err), want)
		}
	}
}
