package textfile

import (
	"errors"
	"testing"
)

func TestDecode(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"":                                 "",
		"a":                                "a",
		"\ufeff":                           "",
		"\ufeffé\r\n":                      "é\r\n",
		"caf\xe9":                          "caf\xe9",
		"\ufeffcaf\xe9":                    "caf\xe9",
		"\xff\xfea\x00\x3c\xd8\x89\xdf":    "a🎉",
		"\xfe\xff\x00a\xd8\x3c\xdf\x89":    "a🎉",
		"\xff\xfe\x55\xd6\x0d\x00\x0a\x00": "확\r\n",
	} {
		if got, err := Decode([]byte(file)); err != nil || string(got) != want {
			t.Errorf("%q: got %q, %v; want %q", file, got, err, want)
		}
	}
}

func TestDecodeRefusesOtherWideEncodings(t *testing.T) {
	t.Parallel()
	for name, file := range map[string]string{
		"UTF-16LE without a mark": "3\x00",
		"UTF-16BE without a mark": "\x003",
		"UTF-32LE":                "\xff\xfe\x00\x003\x00\x00\x00",
		"UTF-32BE":                "\x00\x00\xfe\xff\x00\x00\x003",
	} {
		if got, err := Decode([]byte(file)); !errors.Is(err, ErrEncoding) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
