// Package awslogin obtains the credentials that an aws block describes.
//
// It never uses the SDK's default chain: a block names one source, and the failure of that source
// does not select another identity.
package awslogin

import (
	"cmp"
	"context"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"

	"github.com/outrider-dev/outrider/internal/app/config"
)

// defaultSessionName is constant, because MSK refuses a reauthentication as another principal, and
// the session name is part of the principal.
const defaultSessionName = "outrider"

// Provider is an aws.CredentialsProvider. It caches and refreshes credentials itself, so it must
// not be wrapped in an aws.CredentialsCache, which would hide a changed key file.
type Provider struct {
	login         config.AWSLogin
	getenv        func(string) string
	client        *awshttp.BuildableClient
	serviceRegion atomic.Pointer[string]
	cache         *cache // nil for access keys, which need no request
}

// providers lets all connections of a block share its credentials. A reload creates new blocks.
var providers sync.Map // weak.Pointer[config.AWSLogin] to *Provider

// For returns the provider of a block. It performs no I/O. region is that of the service that the
// credentials are for, or "".
func For(login *config.AWSLogin, region string) *Provider {
	key := weak.Make(login)
	stored, existed := providers.LoadOrStore(key, newProvider(*login, os.Getenv))
	if !existed {
		runtime.AddCleanup(login, func(key weak.Pointer[config.AWSLogin]) { providers.Delete(key) }, key)
	}
	p, _ := stored.(*Provider)
	if config.IsAWSRegion(region) { // S3-compatible stores have other names
		p.serviceRegion.Store(&region)
	}
	return p
}

func newProvider(login config.AWSLogin, getenv func(string) string) *Provider {
	if login.FromEnvironment {
		switch id, key := getenv("AWS_ACCESS_KEY_ID"), getenv("AWS_SECRET_ACCESS_KEY"); {
		case id != "" || key != "":
			login.AccessKeyID, login.SecretAccessKey = config.NewSecret(id), config.NewSecret(key)
			login.SessionToken = config.NewSecret(getenv("AWS_SESSION_TOKEN"))
		case getenv("AWS_PROFILE") != "":
			login.Profile = getenv("AWS_PROFILE")
		}
	}
	p := &Provider{login: login, getenv: getenv, client: newHTTPClient()}
	p.serviceRegion.Store(new(""))
	if !login.HasKeys() || login.AssumeRole != nil {
		p.cache = &cache{fetch: p.fetch}
	}
	return p
}

// Retrieve returns current credentials. Their Source is a description for operators.
//
// Every error wraps secret.ErrUnavailable, and contains no secret. It does not wrap the errors of
// STS or of the network, which a caller would mistake for those of its own request.
func (p *Provider) Retrieve(ctx context.Context) (aws.Credentials, error) {
	if p.cache == nil {
		return p.fetch(ctx)
	}
	return p.cache.get(ctx)
}

// Invalidate makes the next Retrieve request new credentials. A sink calls it, if its provider has
// this method, when the service reports that the credentials have expired.
func (p *Provider) Invalidate() {
	if p.cache != nil {
		p.cache.invalidate()
	}
}

// RefreshError returns the error of the latest request for credentials, or nil. Retrieve does not
// report that error while the previous credentials are valid.
func (p *Provider) RefreshError() error {
	if p.cache == nil {
		return nil
	}
	return p.cache.lastError()
}

func (p *Provider) fetch(ctx context.Context) (c aws.Credentials, err error) {
	switch {
	case p.login.HasKeys():
		c, err = p.keys(ctx)
	case p.login.Profile != "":
		c, err = p.profile(ctx)
	default:
		c, err = p.workloadRole(ctx)
	}
	if err != nil || p.login.AssumeRole == nil {
		return c, err
	}
	return p.assumeRole(ctx, c)
}

func (p *Provider) keys(ctx context.Context) (aws.Credentials, error) {
	s := source{name: "access keys", hint: "set both the access key ID and the secret access key"}
	if p.login.FromEnvironment {
		s = source{name: "access keys in the environment", hint: "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither"}
	}
	return s.result(aws.Credentials{
		AccessKeyID: p.login.AccessKeyID.Current(ctx), SecretAccessKey: p.login.SecretAccessKey.Current(ctx),
		SessionToken: p.login.SessionToken.Current(ctx),
	}, nil)
}

// stsRegion prefers the region of the process to that of the service, because a VPC endpoint serves
// only its own region. The last resort selects sts.amazonaws.com.
func (p *Provider) stsRegion() string {
	return cmp.Or(p.login.Region, p.getenv("AWS_REGION"), p.getenv("AWS_DEFAULT_REGION"), *p.serviceRegion.Load(), "aws-global")
}
