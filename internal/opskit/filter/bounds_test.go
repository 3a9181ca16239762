package filter

import (
	"testing"
	"time"
)

func TestMayMatch(t *testing.T) {
	t.Parallel()
	const uuid = "0198c0de-0000-7000-8000-000000000007"
	for b, filters := range map[Bounds]map[string]bool{
		{TimeSpan("2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"), RowSpan("10", "20"), IDSpan(uuid, uuid)}: {
			"until:2026-01-01": false, "since:2026-01-02": true, "since:2026-01-02T00:00:00.000001Z": false,
			"created:2025-01-01,2027-01-01": false, "created:2025-01-01,2026-01-01": true,
			"!created:2026-01-01": true, "!created:2026-01-01..2026-01-03": false,
			"row:20..": true, "row:21..": false, "row:..9": false, "id:5,25": false, "id:5,10": true, "!row:5": true,
			"id:" + uuid: true, "key:k": true, "origin:5": true,
		},
		{TimeSpan("", ""), RowSpan("9", "100"), IDSpan("500", "600")}: {
			"created:2020-01-01": true, "!since:1h": true, "row:..0": true, "row:-7": true, "row:500": false, "id:500": true,
		},
		{Rows: RowSpan("5", "-100")}: {"row:999": true},
		{Rows: RowSpan(uuid, uuid)}:  {"row:0..1": true},
	} {
		for text, want := range filters {
			if f, err := Parse(text); err != nil || f.MayMatch(b, time.Now()) != want {
				t.Errorf("%s in %v: want %v; error %v", text, b, want, err)
			}
		}
	}
}
