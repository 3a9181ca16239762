package config

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

// Every YAML block in the manual is valid.
func TestManualExamplesAreValid(t *testing.T) {
	checkSchema := editorCheck(t)
	for _, page := range doctest.Pages(t) {
		for _, file := range page.Configurations() {
			if _, err := Parse("outrider.yaml", []byte(file), doctest.LookupEnv); err != nil {
				t.Errorf("%s: %v\n%s", page.Path, err, file)
			} else if err := checkSchema(file); err != nil {
				t.Errorf("%s: %v", page.Path, err)
			}
		}
	}
}
