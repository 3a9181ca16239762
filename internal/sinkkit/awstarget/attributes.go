package awstarget

import (
	"fmt"
	"strings"
)

// The attributes that describe how a message was encoded.
const (
	// HeadersAttribute is a JSON object of the headers that have no attribute of their own.
	HeadersAttribute = "outrider-headers"
	// EncodingAttribute is present if the body is not the payload itself.
	EncodingAttribute = "outrider-encoding"
)

// MaxAttributes is the limit of SQS. SNS accepts more, but then discards the message for every SQS
// subscription with raw delivery.
const MaxAttributes = 10

// MaxPinned is the number of attributes that remain after id, type and the two above.
const MaxPinned = MaxAttributes - 4

// IsAttributeName reports whether a header can be sent as an attribute with the same name.
func IsAttributeName(name string) bool {
	if name == "" || len(name) > 256 || name[0] == '.' || name[len(name)-1] == '.' || strings.Contains(name, "..") {
		return false
	}
	for _, c := range []byte(name) {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '_' && c != '-' && c != '.' {
			return false
		}
	}
	if prefix, _, ok := strings.Cut(name, "."); ok && (strings.EqualFold(prefix, "aws") || strings.EqualFold(prefix, "amazon")) {
		return false
	}
	return name != HeadersAttribute && name != EncodingAttribute
}

// CheckPinned validates the list of headers that must always be attributes.
func CheckPinned(names []string) error {
	custom := 0
	for _, name := range names {
		if !IsAttributeName(name) {
			return fmt.Errorf("%q is not a valid attribute name; use at most 256 letters, digits, hyphens, underscores and single inner periods, "+
				"and no prefix AWS. or Amazon", name)
		}
		if name != "id" && name != "type" {
			custom++
		}
	}
	if custom > MaxPinned {
		return fmt.Errorf("has %d names besides id and type; the limit is %d, because a message has at most %d attributes", custom, MaxPinned, MaxAttributes)
	}
	return nil
}
