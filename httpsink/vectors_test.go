package httpsink

import (
	"cmp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/vectors"
)

type signatureVector struct {
	Name       string
	SignedWith []string
	Headers    map[string]string
	Body       vectors.Text

	AggregateID, SchemaVersion string
}

func TestSignatureVectors(t *testing.T) {
	t.Parallel()
	file := vectors.Load[struct{ Tasks, Webhooks []signatureVector }](t, "..", "signatures.json")
	sent := slices.DeleteFunc(slices.Concat(file.Tasks, file.Webhooks), func(v signatureVector) bool { return v.SignedWith == nil })
	if len(sent) == 0 {
		t.Fatal("no vector names the sender's keys")
	}
	for _, v := range sent {
		s, err := NewTaskSink(TaskConfig{Config: Config{Secrets: v.SignedWith}})
		if err != nil {
			t.Fatal(err)
		}
		seconds, err := strconv.ParseInt(v.Headers["webhook-timestamp"], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		s.webhook.now = func() time.Time { return time.Unix(seconds, 0) }
		m := message("https://app.example.com/tasks", string(v.Body))
		m.ID, m.Type, m.AggregateID = v.Headers["webhook-id"], v.Headers["outrider-type"], cmp.Or(v.AggregateID, v.Headers["outrider-aggregate-id"])
		m.ContentType, m.Headers = "application/octet-stream", map[string]string{"Outrider-Type": "Forged", "Outrider-Signature": "forged"}
		m.Headers["schema_version"] = v.SchemaVersion
		req, err := s.request(t.Context(), m)
		if err != nil {
			t.Fatalf("%s: %v", v.Name, err)
		}
		for name, want := range v.Headers {
			if got := req.Header[name]; !slices.Equal(got, []string{want}) {
				t.Errorf("%s: %s is %q, want %q", v.Name, name, got, want)
			}
		}
	}
}
