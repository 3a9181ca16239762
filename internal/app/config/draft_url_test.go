package config

import (
	"strings"
	"testing"
)

func TestEachWebhookOfADraftHasItsOwnVariable(t *testing.T) {
	t.Parallel()
	draft, err := NewDraft("outrider.yaml", []byte("sources: [{name: shop, sqlite: {path: shop.db}}]"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b", "c"} {
		if err := draft.Item("destinations", name).SetURL("https://hooks.invalid/Token123" + name); err != nil {
			t.Fatal(err)
		}
	}
	if text := draft.YAML(); strings.Contains(text, "Token123") {
		t.Errorf("the file has a secret:\n%s", text)
	}
	c, err := draft.Parse()
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range c.Destinations {
		if d.To.String() != "https://hooks.invalid/Token123"+d.Name {
			t.Errorf("%s sends to %s", d.Name, d.To)
		}
	}
}
