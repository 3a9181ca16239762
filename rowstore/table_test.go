package rowstore

import (
	"reflect"
	"testing"
)

// A field that the conversion omits would be ignored without an error.
func TestSpecHasEveryFieldOfTable(t *testing.T) {
	t.Parallel()
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Table]()) {
		if !field.IsExported() || field.Name == "IgnoreColumns" { // only adopt and doctor read it
			continue
		}
		var table Table
		switch value := reflect.ValueOf(&table).Elem().FieldByName(field.Name); value.Kind() {
		case reflect.String:
			value.SetString("set")
		case reflect.Bool:
			value.SetBool(true)
		case reflect.Slice:
			value.Set(reflect.ValueOf([]string{"set"}))
		case reflect.Map:
			value.Set(reflect.MakeMap(field.Type))
		case reflect.Pointer:
			value.Set(reflect.New(field.Type.Elem()))
		default:
			value.SetInt(1)
		}
		if got := reflect.ValueOf(table.spec()).FieldByName(field.Name); !got.IsValid() || got.IsZero() {
			t.Errorf("Table.%s does not reach mapping.Spec", field.Name)
		}
	}
}
