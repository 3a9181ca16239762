package awslogin

import (
	"cmp"
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdkconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/smithy-go/logging"

	"github.com/outrider-dev/outrider/internal/text/shell"
)

// profile reads the AWS CLI's files each time, so that it sees new keys and a new SSO login.
func (p *Provider) profile(ctx context.Context) (aws.Credentials, error) {
	name := p.login.Profile
	s := source{name: "profile " + name,
		hint: "test the profile with: aws sts get-caller-identity --profile " + shell.Quote(name) + "; renew an SSO session with: aws sso login --profile " + shell.Quote(name)}
	cfg, err := sdkconfig.LoadDefaultConfig(ctx,
		sdkconfig.WithSharedConfigProfile(name), sdkconfig.WithRegion(p.login.Region), sdkconfig.WithDefaultRegion(p.stsRegion()),
		sdkconfig.WithHTTPClient(p.client), sdkconfig.WithRetryer(func() aws.Retryer { return aws.NopRetryer{} }),
		sdkconfig.WithLogger(logging.Nop{}),
		sdkconfig.WithDefaultsMode(aws.DefaultsModeLegacy), // the mode auto queries the instance metadata
		sdkconfig.WithAssumeRoleCredentialOptions(func(o *stscreds.AssumeRoleOptions) {
			o.RoleSessionName = cmp.Or(o.RoleSessionName, defaultSessionName)
		}),
		sdkconfig.WithWebIdentityRoleCredentialOptions(func(o *stscreds.WebIdentityRoleOptions) {
			o.RoleSessionName = cmp.Or(o.RoleSessionName, defaultSessionName)
		}))
	if err != nil {
		return s.result(aws.Credentials{}, err)
	}
	for _, loaded := range cfg.ConfigSources {
		if profile, ok := loaded.(sdkconfig.SharedConfig); ok && !namesCredentials(&profile) {
			return s.result(aws.Credentials{}, errors.New("the profile has no keys, SSO session, credential_process or other source of credentials"))
		}
	}
	return s.result(cfg.Credentials.Retrieve(ctx))
}

// namesCredentials is false for a profile for which the SDK would silently use the host's role.
func namesCredentials(p *sdkconfig.SharedConfig) bool {
	if p.Source != nil {
		return namesCredentials(p.Source)
	}
	return p.Credentials.HasKeys() ||
		cmp.Or(p.CredentialSource, p.CredentialProcess, p.WebIdentityTokenFile, p.SSOSessionName, p.SSOStartURL, p.LoginSession) != ""
}
