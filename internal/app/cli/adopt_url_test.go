package cli

import (
	"regexp"
	"strings"
	"testing"
)

func TestAdoptWithTheApplicationsURL(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "mysql", "t", "create table t (id int primary key, payload text, status varchar(20), created_at timestamp null)")
	address, _, _ := strings.Cut(a.dsn, "?")
	setenv(t, "OUTRIDER_DB", "jdbc:"+address+"?serverTimezone=Asia/Seoul")
	setenv(t, "OUTRIDER_DSN", "")
	adopt := func() string { return mustRun(t, "adopt", "--table", a.table) }

	const answer = "{zone: Asia/Seoul, columns: [created_at]}"
	text := adopt()
	if !strings.Contains(text, "- "+answer) {
		t.Errorf("the zone of the URL is not offered for the TIMESTAMP:\n%s", text)
	}
	for _, value := range []string{answer, "(none)"} {
		answered := regexp.MustCompile(`timestamp_zone: +#`).ReplaceAllString(text, "timestamp_zone: "+value+" #")
		mustRun(t, "config", "validate", "-c", writeConfig(t, answerLikely(answered)+"destinations: [{name: d, log: {}, from: earliest}]\n"))
	}

	a.exec(t, "alter table t modify created_at datetime")
	if text := adopt(); !regexp.MustCompile(`zone: +# required: .*Asia/Seoul`).MatchString(text) {
		t.Errorf("no row shows the zone, but it is not asked for:\n%s", text)
	}
	a.exec(t, "insert into t values (1, '{}', 'PENDING', utc_timestamp())")
	if text := adopt(); !strings.Contains(text, "zone: UTC") {
		t.Errorf("the zone of a new row is not used:\n%s", text)
	}
}
