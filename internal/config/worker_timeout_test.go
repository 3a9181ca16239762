package config

import (
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/rowstore"
)

func TestInitAndDevAllowALongCall(t *testing.T) {
	t.Parallel()
	const db, url = "sqlite:shop.db", "http://127.0.0.1:8080/tasks"
	dev, err := Adhoc(db, "log:")
	if err != nil {
		t.Fatal(err)
	}
	if err := dev.AddWorker(url, ""); err != nil || dev.Workers[0].Timeout != 5*time.Minute {
		t.Errorf("dev has the workers %+v (%v)", dev.Workers, err)
	}
	text, _, err := Starter(StarterOptions{File: "outrider.yaml", DB: db, TaskURL: url, Source: "shop"})
	if err != nil || !strings.Contains(string(text), "  timeout: 5m") {
		t.Errorf("init writes %s (%v)", text, err)
	}
}

func TestAdoptedTimeoutEndsBeforeTheClaim(t *testing.T) {
	t.Parallel()
	for want, table := range map[string]rowstore.Table{
		"4m50s":   {},
		"875ms":   {StuckAfter: time.Second},
		"1m50s":   {StuckAfter: 2 * time.Minute},
		"24h0m0s": {StuckAfter: 7 * 24 * time.Hour},
		"5m0s":    {StuckAfter: time.Minute, ClaimedBy: "worker"},
	} {
		if got := AdoptedTimeout(table); got.String() != want {
			t.Errorf("stuck_after %v gives %v, want %s", table.StuckAfter, got, want)
		}
	}
}
