package rowstore

import (
	"encoding/binary"
	"errors"
)

// pack writes places by what they do not share with the one before, which is mostly a
// byte or two.
func pack(ids []place) []byte {
	out := make([]byte, 0, 4*len(ids))
	before := place("")
	for _, at := range ids {
		same := 0
		for same < min(len(at), len(before)) && at[same] == before[same] {
			same++
		}
		out = binary.AppendUvarint(out, uint64(same))
		out = binary.AppendUvarint(out, uint64(len(at)-same))
		out = append(out, at[same:]...)
		before = at
	}
	return out
}

var errPacked = errors.New("the row_ids value of a claim is malformed")

func unpack(doc []byte) ([]place, error) {
	var out []place
	before := place("")
	for len(doc) > 0 {
		same, n := binary.Uvarint(doc)
		if n <= 0 || same > uint64(len(before)) {
			return nil, errPacked
		}
		doc = doc[n:]
		more, n := binary.Uvarint(doc)
		if n <= 0 || more > uint64(len(doc)-n) {
			return nil, errPacked
		}
		doc = doc[n:]
		before = before[:same] + place(doc[:more])
		doc = doc[more:]
		out = append(out, before)
	}
	return out, nil
}
