package config

import (
	"errors"
	"math"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
)

// The JSON Schema uses these patterns too, so they must also be valid in JavaScript.
var (
	integerForm = regexp.MustCompile(`^[+-]?\d+(_\d+)*$`)
	sizeForm    = regexp.MustCompile(`^\+?\d+(_\d+)*((\.\d+)?\s*[kKmMgGtT][iI]?)?\s*[bB]?$`)
)

var booleans = map[string]bool{"true": true, "yes": true, "on": true, "false": false, "no": false, "off": false}

func parseBool(text string) (bool, error) {
	value, ok := booleans[strings.ToLower(text)]
	if !ok {
		return false, errors.New("expected true or false")
	}
	return value, nil
}

func parseInteger(text string) (int, error) {
	value, err := strconv.Atoi(strings.ReplaceAll(text, "_", ""))
	if err != nil || !integerForm.MatchString(text) {
		return 0, errors.New("expected an integer")
	}
	return value, nil
}

func parseSize(text string) (Size, error) {
	if !sizeForm.MatchString(strings.TrimSpace(text)) { // the library would read 1,5MB as 15MB
		return 0, errors.New("expected a size, such as 65536, 64KiB or 16MB")
	}
	value, err := humanize.ParseBytes(strings.NewReplacer("_", "", "+", "", " ", "").Replace(text))
	if err != nil || value > math.MaxInt {
		return 0, errors.New("the size is too large")
	}
	return Size(value), nil
}

// keywords returns the words that a field's tags define.
func keywords(tag reflect.StructTag) []string {
	special, _, _ := strings.Cut(tag.Get("special"), ":")
	return strings.FieldsFunc(tag.Get("enum")+"|"+special, func(r rune) bool { return r == '|' })
}

// canonical returns the keyword that text spells, or text if it is none.
func canonical(text string, tag reflect.StructTag) string {
	for _, word := range keywords(tag) {
		// Tools that follow YAML 1.1, such as Helm and Ansible, rewrite off as false.
		if strings.EqualFold(text, word) || word == Off && strings.EqualFold(text, "false") {
			return word
		}
	}
	return text
}
