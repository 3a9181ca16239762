// Package s3 adds archives in S3 and compatible object stores to package service. An aws block
// with a role or a profile also needs package aws.
//
//	service.Config{Drivers: []service.Driver{s3.Driver{}}, ...}
package s3

import (
	"context"

	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/archive/s3bucket"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
)

// Driver is the service.Driver for archives in a bucket.
type Driver struct{}

// AddTo implements service.Driver.
func (Driver) AddTo(s *driverkit.Set) {
	s.S3 = open
}

func open(c *config.S3, current driverkit.AWSKeySource) (archive.Bucket, error) {
	bucket := s3bucket.Config{
		Endpoint: c.URL(), Region: c.Region, Bucket: c.Bucket, Prefix: c.Prefix, Encryption: c.Encryption, KMSKeyID: c.KMSKeyID,
	}
	if current == nil {
		bucket.AccessKeyID, bucket.AccessKeyIDSource = c.AccessKeyID.Reveal(), c.AccessKeyID.Source()
		bucket.SecretAccessKey, bucket.SecretAccessKeySource = c.SecretAccessKey.Reveal(), c.SecretAccessKey.Source()
		return s3bucket.New(bucket)
	}
	bucket.Credentials = s3bucket.CredentialsFunc(func(ctx context.Context) (id, key, token string, err error) {
		keys, err := current(ctx)
		return keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, err
	})
	return s3bucket.New(bucket)
}
