package awslogin

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// requestTimeout is shorter than the check of a sink, so that the check reports the cause.
const requestTimeout = 8 * time.Second

// newHTTPClient keeps no connections, because refreshes are rare.
func newHTTPClient() *awshttp.BuildableClient {
	return awshttp.NewBuildableClient().WithTimeout(requestTimeout).WithTransportOptions(func(t *http.Transport) {
		t.DisableKeepAlives, t.Proxy = true, onlyForHTTPS(http.ProxyFromEnvironment)
	})
}

// onlyForHTTPS bypasses the proxy for metadata services. They are local to the host, and a proxy
// would see the credentials, or return those of its own host.
func onlyForHTTPS(proxy func(*http.Request) (*url.URL, error)) func(*http.Request) (*url.URL, error) {
	return func(r *http.Request) (*url.URL, error) {
		if r.URL.Scheme != "https" {
			return nil, nil
		}
		return proxy(r)
	}
}

// stsClient does not retry; the cache does. signer is nil for a request that needs no signature.
func (p *Provider) stsClient(endpoint string, signer aws.CredentialsProvider) *sts.Client {
	o := sts.Options{Region: p.stsRegion(), Credentials: signer, HTTPClient: p.client, Retryer: aws.NopRetryer{}}
	if endpoint != "" {
		o.BaseEndpoint = &endpoint
	}
	return sts.New(o)
}

func (p *Provider) assumeRole(ctx context.Context, base aws.Credentials) (aws.Credentials, error) {
	role := p.login.AssumeRole
	externalID := role.ExternalID.Current(ctx)
	client := p.stsClient(role.Endpoint, credentials.StaticCredentialsProvider{Value: base})
	return source{
		name:    "role " + role.ARN + ", assumed with " + base.Source,
		hint:    "check that STS is reachable, that the role's trust policy allows sts:AssumeRole for this identity, and external_id and duration",
		secrets: []string{base.SessionToken, base.SecretAccessKey, base.AccessKeyID, externalID},
	}.result(stscreds.NewAssumeRoleProvider(client, role.ARN, func(o *stscreds.AssumeRoleOptions) {
		o.RoleSessionName, o.Duration = role.SessionName, role.Duration
		if externalID != "" {
			o.ExternalID = &externalID
		}
	}).Retrieve(ctx))
}
