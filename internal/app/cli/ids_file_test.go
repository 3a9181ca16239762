package cli

import (
	"regexp"
	"testing"
)

func TestIDsFileFromSpreadsheet(t *testing.T) {
	t.Parallel()
	r := newRedriveDB(t, newRetentionDB(t, "sqlite"))
	r.fail(3)
	file := r.file("id,note\r1,checked\r\r3,\"checked, twice\"\r99,checked\rsee above,\r")
	out := r.run(exitOK, "redrive", "--dry-run", "--ids-file", file)
	for _, want := range []string{`selected: +2,`, `(?m)^5 +99 +no matching event`, `(?m)^6 +see above +the listed value is not an ID`} {
		if !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("the output does not match %s:\n%s", want, out)
		}
	}
	r.expect(exitUsage, `line 2: "1.2E+15" is not an ID`, "discard", "--dry-run", "--ids-file", r.file("1\n1.2E+15\n"))
}
