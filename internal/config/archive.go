package config

import "net/url"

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
}

// S3 configures an S3-compatible bucket. Only the credentials given here are used.
type S3 struct {
	// URL of the service, without the bucket, such as `https://s3.eu-west-1.amazonaws.com`.
	Endpoint string `yaml:"endpoint" needed:"true"`

	// Region of the bucket.
	Region string `yaml:"region" needed:"true"`

	// Name of an existing bucket.
	Bucket string `yaml:"bucket" needed:"true"`

	// Directory in the bucket, with a subdirectory per source.
	Prefix string `yaml:"prefix" means:"none"`

	// Access key ID. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	AccessKeyID Secret `yaml:"access_key_id" needed:"true"`

	// Secret access key. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	SecretAccessKey Secret `yaml:"secret_access_key" needed:"true"`
}

func (k *checker) archive(path string, a *Archive) {
	if a == nil {
		return
	}
	k.oneOf(path, *a, kinds{{"dir", a.Dir != ""}, {"s3", a.S3 != nil}, {"table", a.Table}})
	if a.Table && a.Format == "parquet" {
		k.bad(path+".format", "is parquet, which requires dir or s3")
	}
	if a.S3 == nil || !k.sound(path+".s3") {
		return
	}
	u, err := url.Parse(a.S3.Endpoint)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil || u.RequestURI() != "/" {
		k.bad(path+".s3.endpoint", "expected https://host[:port] or http://host[:port], without credentials or a bucket")
	}
}
