package storekit

import (
	"encoding/json"
	"testing"
)

func TestRecoveryBatchSize(t *testing.T) {
	for n, want := range map[int]int{5000: 250, 250: 13, 21: 2, 20: 1, 13: 1, 0: 1} {
		if got := RecoveryBatchSize(n); got != want {
			t.Errorf("RecoveryBatchSize(%d) = %d, want %d", n, got, want)
		}
	}
}

// The cases are JSON because that form is stored, and must not change.
func TestRequeue(t *testing.T) {
	type page struct {
		Page int `json:"page"`
		Recovery
	}
	const isolated = `{"open":[{"page":1,"n":1,"alone":true,"limit":1,"starts":2,"one":7}]}`
	for name, c := range map[string]struct {
		before string
		clean  bool
		after  string
	}{
		"idle": {`{}`, false, `{"open":[]}`},
		"crash": {`{"open":[{"page":1,"n":60,"starts":1,"one":7},{"page":2,"n":40}],"redo":[{"page":3,"n":9,"limit":4}]}`, false,
			`{"open":[],"redo":[{"page":1,"n":60,"limit":5},{"page":2,"n":40,"limit":5},{"page":3,"n":9,"limit":4}]}`},
		"crash in isolation":   {isolated, false, `{"open":[],"redo":[{"page":1,"n":1,"limit":1,"starts":3,"one":7}]}`},
		"release in isolation": {isolated, true, `{"open":[],"redo":[{"page":1,"n":1,"limit":1,"starts":2,"one":7}]}`},
		"release":              {`{"open":[{"page":1,"n":60}]}`, true, `{"open":[],"redo":[{"page":1,"n":60}]}`},
	} {
		t.Run(name, func(t *testing.T) {
			var u Unsettled[page]
			if err := json.Unmarshal([]byte(c.before), &u); err != nil {
				t.Fatal(err)
			}
			if got, err := json.Marshal(Requeue(u, c.clean)); err != nil || string(got) != c.after {
				t.Errorf("got %s, %v\nwant %s", got, err, c.after)
			}
		})
	}
}
