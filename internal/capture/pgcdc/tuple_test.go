package pgcdc

import (
	"reflect"
	"testing"
)

func TestAppendColumns(t *testing.T) {
	const tuple = "N\x00\x04" + "t\x00\x00\x00\x02ab" + "n" + "u" + "t\x00\x00\x00\x00"
	got, ok := appendColumns(nil, []byte(tuple))
	if want := [][]byte{[]byte("ab"), nil, nil, {}}; !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, %t; want %q", got, ok, want)
	}
	malformed := []string{tuple + "n", "K\x00\x00", "N\x00\x01b\x00\x00\x00\x00", "N\x00\x01t\xff\xff\xff\xff"}
	for length := range len(tuple) {
		malformed = append(malformed, tuple[:length])
	}
	for _, text := range malformed {
		if _, ok := appendColumns(nil, []byte(text)); ok {
			t.Errorf("accepted %q", text)
		}
	}
}
