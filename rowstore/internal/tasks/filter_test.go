package tasks

import (
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

func TestTypeFilter(t *testing.T) {
	t.Parallel()
	type params struct {
		Type   string
		Except []string
	}
	for _, c := range []struct {
		name, mapped string
		params       params
		want         filter
		ok           bool
	}{
		{"column", "kind", params{Type: "mail"}, filter{onlyType: "mail"}, true},
		{"column with exceptions", "kind", params{Except: []string{"mail"}}, filter{exceptTypes: []string{"mail"}}, true},
		{"same constant", "=mail", params{Type: "mail"}, filter{}, true},
		{"other constant", "=mail", params{Type: "sms"}, filter{}, false},
		{"excepted constant", "=mail", params{Except: []string{"mail"}}, filter{}, false},
		{"unmapped", "", params{Except: []string{"mail"}}, filter{}, true},
		{"unmapped with a type", "", params{Type: "mail"}, filter{}, false},
	} {
		if got, ok := typeFilter(&mapping.Spec{Type: c.mapped}, store.TypeParams{Type: c.params.Type}, c.params.Except); ok != c.ok || got.onlyType != c.want.onlyType || !slices.Equal(got.exceptTypes, c.want.exceptTypes) {
			t.Errorf("%s: got %+v, %v; want %+v, %v", c.name, got, ok, c.want, c.ok)
		}
	}
}
