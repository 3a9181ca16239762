package embedded

import "testing"

func TestWorkerOfATestAsksForNoSchedules(t *testing.T) {
	t.Parallel()
	s, files := application(), &certificateFiles{onlyNames: true}
	s.Mode = modeTest
	draft, err := configure(s, files, &login{files: files}, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	c, err := draft.Parse()
	if err != nil {
		t.Fatal(err)
	}
	if w := c.Workers[0]; w.DeclaresSchedules() {
		t.Errorf("the worker is %+v", w)
	}
}
