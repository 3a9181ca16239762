package embedded

import (
	"encoding/base64"
	"encoding/json"
	"log/slog"
	"sync"
)

// recorder passes the events of the log destinations to the parent's current test.
type recorder struct {
	out *output
	log *slog.Logger

	mu      sync.Mutex
	sent    int             // since the last wait
	earlier map[string]bool // the IDs of events that were unfinished when the test began
}

// record passes on a line of a log destination. It always encodes the payload, which the parent's JSON parser could alter.
func (r *recorder) record(line string) {
	var event map[string]json.RawMessage
	if err := json.Unmarshal([]byte(line), &event); err == nil && event["payload"] != nil {
		event["payload_base64"] = []byte(`"` + base64.StdEncoding.EncodeToString(event["payload"]) + `"`)
		delete(event, "payload")
		if text, err := json.Marshal(event); err == nil {
			line = string(text)
		}
	}
	var id string
	_ = json.Unmarshal(event["id"], &id) // a log destination always writes it

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.earlier[id] {
		r.warnOfEarlier(1)
		return
	}
	r.sent++
	r.out.send("sent", line)
}

// endWait ends a wait. If a test begins with it, the unfinished events are hidden from that test when they arrive.
func (r *recorder) endWait(begin bool, unfinished map[rowKey]string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if begin {
		r.warnOfEarlier(r.sent)
		r.earlier = map[string]bool{}
		for key := range unfinished {
			r.earlier[key.id] = true
		}
	}
	r.sent = 0
}

func (r *recorder) warnOfEarlier(events int) {
	if events > 0 {
		r.log.Warn("events from before this test now count as delivered, although no broker has received them", "events", events,
			"hint", "unless tests have written them, replay them and give the tests their own database")
	}
}
