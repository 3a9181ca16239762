package config

import (
	"os"
	"testing"
	"time"
)

func TestWorkersShareTheirDefaults(t *testing.T) {
	t.Parallel()
	const db, url = "sqlite:shop.db", "http://127.0.0.1:8080/tasks"
	dev, err := Adhoc(db, "log:")
	if err == nil {
		err = dev.AddWorker(url, "")
	}
	if err != nil {
		t.Fatal(err)
	}
	text, _, err := Starter(StarterOptions{File: "outrider.yaml", DB: db, TaskURL: url, Source: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	written, err := Parse("f", text, func(string) (string, bool) { return "whsec_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA", true })
	if err != nil {
		t.Fatal(err)
	}
	file, err := Parse("f", []byte("sources: [{name: s, sqlite: {path: x}}]\nworkers: [{name: w, url: 'https://example.com/tasks'}]"), os.LookupEnv)
	if err != nil {
		t.Fatal(err)
	}
	for mode, c := range map[string]*Config{"dev": dev, "init": written, "file": file} {
		if w := c.Workers[0]; w.Timeout != time.Hour || !w.EndpointSchedules || !w.HTTP.RejectPages {
			t.Errorf("%s has the worker %+v", mode, w)
		}
	}
}
