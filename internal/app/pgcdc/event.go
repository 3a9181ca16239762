package pgcdc

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"math"

	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/capture/header"
)

// postgresEpoch is 2000-01-01 in microseconds since 1970.
const postgresEpoch = 946684800_000_000

var defaultContentType = []byte(capture.DefaultContentType)

// event is a row of outbox_events. Its slices may refer to the connection's read buffer.
type event struct {
	id                                                 [16]byte
	aggregateType, aggregateID, eventType, contentType []byte
	key, payload                                       []byte // nil: NULL
	headers                                            map[string]string
	availableAt, createdAt                             int64 // in microseconds; 0: NULL
	unmappable                                         bool
}

func (e *event) reset(createdAt int64) {
	if clear(e.headers); e.headers == nil {
		e.headers = map[string]string{}
	}
	*e = event{headers: e.headers, contentType: defaultContentType, createdAt: createdAt}
}

// fail makes the relay mark the event FAILED. The first reason is kept.
func (e *event) fail(reason string) {
	if !e.unmappable {
		e.unmappable, e.headers[header.Error] = true, reason
	}
}

// setRandomID identifies input that has no ID.
func (e *event) setRandomID() {
	_, _ = rand.Read(e.id[:]) // never fails
	e.setIDVersion()
}

// setIDVersion makes the ID a version 8 UUID.
func (e *event) setIDVersion() { e.id[6], e.id[8] = e.id[6]&0x0f|0x80, e.id[8]&0x0f|0x80 }

// appendRow appends the values of capture.EventColumns in the binary format of COPY.
func (e *event) appendRow(b []byte) []byte {
	const columns = 10
	var headers []byte
	if len(e.headers) > 0 {
		headers, _ = json.Marshal(e.headers) // strings always encode
	}
	b = binary.BigEndian.AppendUint16(b, columns)
	b = appendValue(b, e.id[:])
	b = appendValue(b, e.aggregateType)
	b = appendValue(b, e.aggregateID)
	b = appendValue(b, e.eventType)
	b = appendNullable(b, e.key)
	b = appendNullable(b, e.payload)
	b = appendValue(b, e.contentType)
	b = appendNullable(b, headers)
	b = appendTime(b, e.availableAt)
	return appendTime(b, e.createdAt)
}

func appendValue(b, value []byte) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(value))), value...)
}

func appendNullable(b, value []byte) []byte {
	if value == nil {
		return binary.BigEndian.AppendUint32(b, math.MaxUint32)
	}
	return appendValue(b, value)
}

func appendTime(b []byte, micros int64) []byte {
	if micros == 0 {
		return appendNullable(b, nil)
	}
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(b, 8), uint64(micros-postgresEpoch))
}
