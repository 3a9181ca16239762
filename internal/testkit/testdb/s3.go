package testdb

import (
	"net/url"
	"testing"
)

// EnvS3 locates SeaweedFS: http://access-key:secret-key@host:port.
const EnvS3 = "OUTRIDER_TEST_S3"

// S3 returns the endpoint URL of an S3 service and credentials that can create
// buckets. The service accepts any region. Its buckets are shared by all tests.
func S3(t testing.TB) (endpoint, accessKey, secretKey string) {
	t.Helper()
	u, err := url.Parse(lookup(t, EnvS3))
	if err != nil {
		t.Fatalf("testdb: %s: %v", EnvS3, err)
	}
	secretKey, _ = u.User.Password()
	return u.Scheme + "://" + u.Host, u.User.Username(), secretKey
}
