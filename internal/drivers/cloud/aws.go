package cloud

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/feature/rds/auth"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/internal/drivers/awslogin"
)

// AWSKeys implements drivers.Cloud.
func (Drivers) AWSKeys(login *config.AWSLogin, region string) drivers.AWSKeySource {
	provider := awslogin.For(login, region)
	return func(ctx context.Context) (drivers.AWSKeys, error) {
		c, err := provider.Retrieve(ctx)
		return drivers.AWSKeys{AccessKeyID: c.AccessKeyID, SecretAccessKey: c.SecretAccessKey, SessionToken: c.SessionToken,
			Source: c.Source, Expires: c.Expires, RefreshErr: provider.RefreshError()}, err
	}
}

// RDSToken implements drivers.Cloud.
func (Drivers) RDSToken(ctx context.Context, login *config.AWSLogin, to drivers.RDSAccount) (string, error) {
	return auth.BuildAuthToken(ctx, to.Address, to.Region, to.User, awslogin.For(login, to.Region))
}
