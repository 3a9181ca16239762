package s3bucket

import (
	"net/http"
	"sync/atomic"
)

// KeepsVersions implements archive.Bucket.
func (b *Bucket) KeepsVersions() bool { return b.markers.seen.Load() }

// markerDetector watches for delete markers, because the client does not return the response to a deletion.
type markerDetector struct {
	transport http.RoundTripper
	seen      atomic.Bool
}

// RoundTrip implements http.RoundTripper.
func (d *markerDetector) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := d.transport.RoundTrip(request)
	if err == nil && request.Method == http.MethodDelete && response.Header.Get("X-Amz-Delete-Marker") == "true" {
		d.seen.Store(true)
	}
	return response, err
}
