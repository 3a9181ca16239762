package archive

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
)

func TestS3KeyRotation(t *testing.T) {
	c := newBucket(t)
	var key faults.Secret
	c.SecretAccessKeySource = &key
	a := newS3(t, c, JSONL)
	for _, value := range []string{"", "revoked", c.SecretAccessKey} {
		key.Set(value)
		if _, err := a.List(t.Context()); (err == nil) != (value == c.SecretAccessKey) {
			t.Errorf("key %q: %v", value, err)
		}
	}
}
