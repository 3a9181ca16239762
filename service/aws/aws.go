// Package aws adds AWS roles and profiles, and IAM authentication for RDS, to package service.
// Plain access keys for MSK or S3 do not need it.
//
//	service.Config{Drivers: []service.Driver{aws.Driver{}}, ...}
package aws

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/feature/rds/auth"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/awslogin"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
)

// Driver is the service.Driver for the credentials of the AWS SDK.
type Driver struct{}

// AddTo implements service.Driver.
func (Driver) AddTo(s *driverkit.Set) {
	s.AWS = sdk{}
}

type sdk struct{}

// Keys implements driverkit.AWS.
func (sdk) Keys(login *config.AWSLogin, region string) driverkit.AWSKeySource {
	provider := awslogin.For(login, region)
	return func(ctx context.Context) (driverkit.AWSKeys, error) {
		c, err := provider.Retrieve(ctx)
		return driverkit.AWSKeys{AccessKeyID: c.AccessKeyID, SecretAccessKey: c.SecretAccessKey, SessionToken: c.SessionToken,
			Source: c.Source, Expires: c.Expires, RefreshErr: provider.RefreshError()}, err
	}
}

// RDSToken implements driverkit.AWS.
func (sdk) RDSToken(ctx context.Context, login *config.AWSLogin, to driverkit.RDSAccount) (string, error) {
	return auth.BuildAuthToken(ctx, to.Address, to.Region, to.User, awslogin.For(login, to.Region))
}
