package combined

import (
	"os"
	"strings"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
)

// expressionColumns are those that only SQL expressions read in the adopted table.
const expressionColumns = `region varchar(40)`

// TopicSQL is the expression for the topic. Until it is corrected, it fails on a region that is not a number.
func (s settings) TopicSQL() string {
	switch {
	case s.TextRegions:
		return "left(region, 2)"
	case s.Dialect == "mysql":
		return "cast(region as signed)"
	}
	return "cast(region as integer)"
}

// correctExpression checks that an expression fails only its row, that masking covers the database's
// error, and that a reload refuses a mistaken expression and applies a corrected one.
func (s *scenario) correctExpression() {
	if s.settings.Kind != adopted {
		return
	}
	s.db.exec(grants.App, "insert into shop_outbox (aggregate_type, aggregate_id, event_key, event_type, payload, region) values ('order', 'cast-1', 'cast-1', '%s', '%s', '%s')",
		placed, `{"ref": "ref:cast-1"}`, email)
	s.want["cast-1"] = "FAILED"
	s.enqueue(newEvent("uncast-1"), "PUBLISHED")
	s.expect(s.want)
	row := s.rowOf("cast-1")
	if output := s.run(grants.Viewer, "explain", row); !strings.Contains(output, "topic: the SQL expression failed") {
		s.t.Errorf("explain omits the error:\n%s", output)
	}
	for _, path := range []string{"/api/v1/events", "/api/v1/events/" + row + "/explanation", "/api/v1/status", "/failures"} {
		if strings.Contains(s.get(access.Admin, path), email) {
			s.t.Errorf("%s shows the value that the database quoted", path)
		}
	}
	if strings.Contains(s.relayLog(), email) {
		s.t.Error("the log shows the value that the database quoted")
	}

	s.writeFile("relay.yaml", strings.Replace(string(s.readFile("relay.yaml")), "(region", "(regoin", 1))
	if refusal := s.remote(access.Admin, "reload").String(); !strings.Contains(refusal, "sources[0].table.topic") {
		s.t.Errorf("the reload does not name the mistaken key: %s", refusal)
	}
	s.settings.TextRegions = true
	s.writeConfigurations()
	s.remote(access.Admin, "reload").want(s.t, 0)
	s.local(grants.Operator, "retry", row) // maintenance may already have made the row pending
	s.want["cast-1"] = "PUBLISHED"
	s.expect(s.want)
	s.wantReceipts("cast-1", 1)
}

func (d *deployment) readFile(name string) []byte {
	content, err := os.ReadFile(d.path(name))
	check(d.t, err)
	return content
}
