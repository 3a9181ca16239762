package awslogin

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"

	"github.com/outrider-dev/outrider/admin/access"
)

const (
	ecsAgent = "http://169.254.170.2"
	// imdsTimeout leaves time for IMDSv1 if the hop limit drops the response with the IMDSv2 token.
	imdsTimeout = 2 * time.Second
)

// workloadRole detects the platform by the variables that it sets, in the order of the AWS SDKs.
func (p *Provider) workloadRole(ctx context.Context) (aws.Credentials, error) {
	if file := p.getenv("AWS_WEB_IDENTITY_TOKEN_FILE"); file != "" {
		return p.webIdentity(ctx, file)
	}
	if agent, ok := p.containerAgent(); ok {
		return agent.retrieve(ctx, p.client)
	}
	return p.instanceRole(ctx)
}

// identityToken is the content of a token file.
type identityToken []byte

func (t identityToken) GetIdentityToken() ([]byte, error) { return t, nil }

func (p *Provider) webIdentity(ctx context.Context, file string) (aws.Credentials, error) {
	role := p.getenv("AWS_ROLE_ARN")
	token, err := os.ReadFile(file)
	s := source{name: strings.TrimSpace("web identity role " + role), secrets: []string{string(token)},
		hint: "check that STS is reachable, the service account's eks.amazonaws.com/role-arn annotation, and the role's trust policy"}
	if role == "" {
		err = errors.New("AWS_WEB_IDENTITY_TOKEN_FILE is set, but AWS_ROLE_ARN is not")
	}
	if err != nil {
		return s.result(aws.Credentials{}, err)
	}
	return s.result(stscreds.NewWebIdentityRoleProvider(p.stsClient(p.login.Endpoint, nil), role, identityToken(token),
		func(o *stscreds.WebIdentityRoleOptions) {
			o.RoleSessionName = cmp.Or(p.getenv("AWS_ROLE_SESSION_NAME"), defaultSessionName)
		}).Retrieve(ctx))
}

// containerAgent is the local service that issues credentials on ECS and with EKS Pod Identity.
type containerAgent struct {
	name, url        string
	token, tokenFile string
	mustBeLocal      bool
}

func (p *Provider) containerAgent() (containerAgent, bool) {
	a := containerAgent{token: p.getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN"), tokenFile: p.getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")}
	switch path, full := p.getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"), p.getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI"); {
	case path != "":
		a.name, a.url = "the ECS task role", cmp.Or(p.login.Endpoint, ecsAgent+path)
	case full != "" && a.tokenFile != "": // endpoint has never applied here
		a.name, a.url = "EKS Pod Identity", full
	case full != "":
		a.name, a.url, a.mustBeLocal = "the container credentials endpoint", cmp.Or(p.login.Endpoint, full), p.login.Endpoint == ""
	}
	return a, a.url != ""
}

func (a containerAgent) retrieve(ctx context.Context, client aws.HTTPClient) (aws.Credentials, error) {
	s := source{name: a.name, hint: "check the task role, or the pod identity association and the EKS Pod Identity Agent"}
	address, err := url.Parse(a.url)
	if err != nil || a.mustBeLocal && address.Scheme != "https" && !isLocal(address.Hostname()) {
		return s.result(aws.Credentials{}, errors.New("its URL must be valid, and use https:// or a loopback or link-local address"))
	}
	if a.tokenFile != "" { // the platform rotates it
		content, err := os.ReadFile(a.tokenFile)
		if err != nil {
			return s.result(aws.Credentials{}, err)
		}
		a.token = strings.TrimSpace(string(content))
	}
	s.secrets = []string{a.token, strings.TrimSuffix(address.RequestURI(), "/")} // on ECS, the path is the only authentication
	return s.result(endpointcreds.New(a.url, func(o *endpointcreds.Options) {
		o.HTTPClient, o.Retryer, o.AuthorizationToken = client, aws.NopRetryer{}, a.token
	}).Retrieve(ctx))
}

func isLocal(host string) bool {
	ip, err := netip.ParseAddr(host)
	return access.IsLoopback(host) || err == nil && ip.IsLinkLocalUnicast()
}

func (p *Provider) instanceRole(ctx context.Context) (aws.Credentials, error) {
	o := imds.Options{
		Endpoint:   cmp.Or(p.login.Endpoint, p.getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT")),
		HTTPClient: p.client.WithTimeout(imdsTimeout).Freeze(), Retryer: aws.NopRetryer{},
	}
	if p.login.Endpoint != "" {
		o.ClientEnableState = imds.ClientEnabled // regardless of AWS_EC2_METADATA_DISABLED
	}
	if strings.EqualFold(p.getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"), "IPv6") {
		o.EndpointMode = imds.EndpointModeStateIPv6
	}
	c, err := ec2rolecreds.New(func(role *ec2rolecreds.Options) { role.Client = imds.New(o) }).Retrieve(ctx)
	if c.Expired() { // when EC2 cannot renew them, AWS continues to accept them
		c.CanExpire, c.Expires = false, time.Time{}
	}
	s := source{name: "the EC2 instance role",
		hint: "no variable of IRSA, EKS Pod Identity or ECS is set; on EC2, attach an instance profile, and allow two hops for containers"}
	if p.login.FromEnvironment {
		s.hint = "set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give this pod, task or instance an IAM role"
	}
	return s.result(c, err)
}
