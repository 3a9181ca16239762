package connector

import (
	"strings"
	"testing"
)

func TestRefusalNamesTheConnectors(t *testing.T) {
	t.Parallel()
	f := &File{Connectors: []Properties{{"name": "first", "connector.class": "Unknown"}, {"name": "second", "connector.class": "Unknown"}}}
	_, err := Convert(t.Context(), f, Options{})
	if err == nil || !strings.HasPrefix(err.Error(), `connector "first": `) || !strings.Contains(err.Error(), `also has ["second"]`) {
		t.Errorf("got %v", err)
	}
}
