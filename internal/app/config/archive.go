package config

import (
	"net/url"
	"regexp"
	"strings"
	"time"
)

// Archive stores expired events before they are deleted. Set exactly one of `dir`, `s3` and
// `table`.
type Archive struct {
	// Directory for the archives, with a subdirectory per source. It is created if necessary.
	Dir Path `yaml:"dir" means:"none"`

	// An S3-compatible bucket.
	S3 *S3 `yaml:"s3"`

	// Stores the events in the table `outbox_archive_events` of the source's database.
	Table bool `yaml:"table" default:"false"`

	// File format of new archives: JSON lines compressed with Zstandard, or Parquet. A table
	// always holds uncompressed JSON.
	Format string `yaml:"format" default:"jsonl" enum:"jsonl|parquet"`

	// How long to keep an archive after it was written. Cleanup then deletes it permanently.
	// In a directory or bucket, a shorter period takes effect only after `outrider cleanup run --release`.
	Keep time.Duration `yaml:"keep" means:"forever" min:"1d"`
}

// S3 configures an S3-compatible bucket. It requires either `aws` or both access keys.
type S3 struct {
	// URL of the service, without the bucket, such as `https://s3.eu-west-1.amazonaws.com`.
	// Required unless `aws` is set.
	Endpoint string `yaml:"endpoint" means:"the region's Amazon S3 endpoint"`

	// Region of the bucket.
	Region string `yaml:"region" needed:"true"`

	// Name of an existing bucket.
	Bucket string `yaml:"bucket" needed:"true"`

	// Directory in the bucket, with a subdirectory per source.
	Prefix string `yaml:"prefix" means:"none"`

	// Access key ID. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	AccessKeyID Secret `yaml:"access_key_id" means:"none"`

	// Secret access key. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	SecretAccessKey Secret `yaml:"secret_access_key" means:"none"`

	// A role, a profile or temporary keys, instead of the two keys above.
	AWS *AWSLogin `yaml:"aws"`

	// Server-side encryption to request for each object, as in `x-amz-server-side-encryption`.
	Encryption string `yaml:"encryption" enum:"AES256|aws:kms|aws:kms:dsse" means:"the bucket's default"`

	// ID or ARN of the KMS key for `aws:kms` and `aws:kms:dsse`.
	KMSKeyID string `yaml:"kms_key_id" means:"the key that AWS manages"`
}

// s3Region matches the regions whose endpoints are in amazonaws.com or amazonaws.com.cn.
var s3Region = regexp.MustCompile(`^[a-z]{2}(-gov)?-[a-z]+-\d+$`)

// URL returns the endpoint, or "" if there is none. Only an aws block implies Amazon S3, so that
// an omitted endpoint does not send requests with another service's keys there.
func (s *S3) URL() string {
	switch {
	case s.Endpoint != "" || s.AWS == nil || !s3Region.MatchString(s.Region):
		return s.Endpoint
	case strings.HasPrefix(s.Region, "cn-"):
		return "https://s3." + s.Region + ".amazonaws.com.cn"
	}
	return "https://s3." + s.Region + ".amazonaws.com"
}

func (k *checker) archive(path string, a *Archive) {
	if a == nil {
		return
	}
	k.oneOf(path, *a, kinds{{"dir", a.Dir != ""}, {"s3", a.S3 != nil}, {"table", a.Table}})
	if a.Table && a.Format == "parquet" {
		k.bad(path+".format", "is parquet, which requires dir or s3")
	}
	if a.S3 != nil && k.sound(path+".s3") {
		k.s3(path+".s3", a.S3)
	}
}

func (k *checker) s3(path string, s *S3) {
	switch u, err := url.Parse(s.URL()); {
	case s.URL() == "":
		k.bad(path+".endpoint", "is required, unless aws is set and region is an AWS region such as eu-west-1")
	case err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil || u.RequestURI() != "/":
		k.bad(path+".endpoint", "expected https://host[:port] or http://host[:port], without credentials or a bucket")
	}
	switch noID, noSecret := s.AccessKeyID.IsZero(), s.SecretAccessKey.IsZero(); {
	case s.AWS == nil && (noID || noSecret):
		k.bad(path, "requires aws, or access_key_id and secret_access_key")
	case s.AWS != nil && (!noID || !noSecret):
		k.bad(path+".aws", "cannot be combined with s3.access_key_id or s3.secret_access_key")
	}
	k.awsLogin(path+".aws", s.AWS)
	if s.KMSKeyID != "" && !strings.HasPrefix(s.Encryption, "aws:kms") {
		k.bad(path+".kms_key_id", "requires encryption: aws:kms or aws:kms:dsse")
	}
}
