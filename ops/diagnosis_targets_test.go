package ops

import "testing"

func TestOnlyKnownDifferencesOfTargetsAreReported(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		running, configured string
		tasks, want         bool
	}{
		{"kafka://b:9092/orders", "kafka://b:9092/orders", false, false},
		{"kafka://b:9092/orders", "kafka://b:9092/orders.v2", false, true},
		{"https://a.test/[redacted]", "https://a.test/hook", false, false},
		{"https://a.test/[redacted]", "https://b.test/[redacted]", false, true},
		{"", "https://a.test", false, false},
		{"log:/srv/events", "log:events", false, false},
		{"the application", "http://a.test/tasks", true, false},
		{"http://b.test/tasks", "http://a.test/tasks", true, true},
	} {
		s := settingsInUse{tasks: c.tasks, configured: []DeliverySettings{{Target: c.configured}}}
		if _, got := s.otherTarget(processSettings{DeliverySettings{Target: c.running}, "a"}); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestSuccessCountsOnlyForOneEndpoint(t *testing.T) {
	t.Parallel()
	for target, want := range map[string]bool{
		"https://a.test/{type}, https://a.test/other": true, "https://a.test, https://b.test": false,
		"https://a.{header.tenant}.test/": false, "kafka://b:9092/orders": false, "": false,
	} {
		s := settingsInUse{all: []processSettings{{DeliverySettings{Target: target}, "a"}}}
		if got := s.hasOneEndpoint(""); got != want {
			t.Errorf("%q: got %v", target, got)
		}
	}
}
