package driverkit

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
)

// AWS is what requires the credential providers of the AWS SDK.
type AWS interface {
	// Keys returns the credentials of a block; see Set.AWSKeys.
	Keys(login *config.AWSLogin, region string) AWSKeySource
	// RDSToken returns a password for 15 minutes. It sends no request if the credentials are cached.
	RDSToken(ctx context.Context, login *config.AWSLogin, to RDSAccount) (string, error)
}

// RDSAccount is what an IAM authentication token is valid for.
type RDSAccount struct {
	// Address is host:port.
	Address, Region, User string
}

// AWSKeys are the current credentials of an aws block.
type AWSKeys struct {
	AccessKeyID, SecretAccessKey, SessionToken string
	// Source describes where they came from. It contains no secret.
	Source string
	// Expires is zero if the expiry is unknown or there is none.
	Expires time.Time
	// RefreshErr is set if the latest attempt to replace them failed.
	RefreshErr error
}

// AWSKeySource returns current credentials. It caches them, so it can be called for every request.
// Its errors wrap secret.ErrUnavailable.
type AWSKeySource func(context.Context) (AWSKeys, error)

// AWSKeys returns the credentials of a block. It performs no I/O. region is that of the service
// that they are for, or "". Plain access keys need no driver.
func (s *Set) AWSKeys(login *config.AWSLogin, region string) AWSKeySource {
	if !hasOnlyKeys(login) {
		return s.AWS.Keys(login, region)
	}
	return func(ctx context.Context) (AWSKeys, error) {
		return AWSKeys{AccessKeyID: login.AccessKeyID.Current(ctx), SecretAccessKey: login.SecretAccessKey.Current(ctx),
			SessionToken: login.SessionToken.Current(ctx), Source: "access keys"}, nil
	}
}

func hasOnlyKeys(login *config.AWSLogin) bool { return login.HasKeys() && login.AssumeRole == nil }
