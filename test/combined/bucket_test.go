package combined

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
)

// The bucket accepts only the session of a role, and only encrypted objects.
func TestArchiveWithRoleAndEncryption(t *testing.T) {
	t.Parallel()
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>role-key</AccessKeyId>
			<SecretAccessKey>role-secret</SecretAccessKey><SessionToken>role-token</SessionToken><Expiration>%s</Expiration>
			</Credentials></AssumeRoleResult></AssumeRoleResponse>`, time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
	}))
	t.Cleanup(sts.Close)
	bucket := httptest.NewServer(&faults.Bucket{Name: "archive", Policy: func(r *http.Request) string {
		if r.Header.Get("X-Amz-Security-Token") != "role-token" ||
			faults.CreatesObject(r) && r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id") != "alias/archive" {
			return "AccessDenied"
		}
		return ""
	}})
	t.Cleanup(bucket.Close)

	s := &scenario{deployment: newDeployment(t, variant{Kind: native, Dialect: "sqlite", Archive: "parquet"}), want: states{}}
	useBucket := func(encryption string) {
		s.writeConfigurations()
		for _, role := range roles {
			file := string(role) + ".yaml"
			text, err := os.ReadFile(s.path(file))
			check(t, err)
			s.writeFile(file, strings.Replace(string(text), "dir: archive,", fmt.Sprintf(
				"s3: {endpoint: %q, region: eu-west-1, bucket: archive, %s aws: {access_key_id: base-key, secret_access_key: base-secret, "+
					"assume_role: {arn: 'arn:aws:iam::111122223333:role/archive', endpoint: %q}}},", bucket.URL, encryption, sts.URL), 1))
		}
	}
	useBucket("")
	if report := s.local(grants.Relay, "doctor").stdout; !strings.Contains(report, "archive-unwritable") {
		t.Errorf("doctor accepts a bucket that refuses unencrypted uploads:\n%s", report)
	}
	useBucket("encryption: aws:kms, kms_key_id: alias/archive,")
	s.startRelay()
	s.finishFirstCleanup()
	s.enqueue(newEvent("plain-1"), "PUBLISHED")
	s.expect(s.want)
	s.cleanUp()
	s.replayFromArchive()
	if report := s.local(grants.Relay, "doctor").stdout; strings.Contains(report, "archive-") {
		t.Errorf("doctor reports the bucket:\n%s", report)
	}
}
