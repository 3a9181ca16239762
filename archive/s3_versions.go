package archive

import (
	"net/http"
	"sync/atomic"
)

// KeepsVersions reports whether a bucket has answered a deletion of this Archive with a delete
// marker. The removed data then remains readable as a noncurrent version.
func (a *Archive) KeepsVersions() bool {
	s, ok := a.storage.(s3Storage)
	return ok && s.markers.seen.Load()
}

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
