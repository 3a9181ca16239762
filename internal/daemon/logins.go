package daemon

import (
	"context"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/kafkalogin"
	"github.com/outrider-dev/outrider/internal/tlsfiles"
	"github.com/outrider-dev/outrider/kafkasink"
	"github.com/outrider-dev/outrider/secret"
)

// kafkaLogin converts a sasl block. It contacts no service.
func kafkaLogin(c *config.SASL) (*kafkasink.SASL, error) {
	if c == nil {
		return nil, nil
	}
	login := &kafkasink.SASL{Mechanism: c.Mechanism, User: c.User, Password: c.Password.Reveal(), PasswordSource: c.Password.Source()}
	if c.AWS != nil {
		login.AWS = awsLogin(c.AWS)
	}
	if c.Mechanism == "OAUTHBEARER" {
		token, err := tokenSource(c)
		if err != nil {
			return nil, err
		}
		login.OAuth = &kafkasink.OAuth{Token: token, Extensions: map[string]string{}}
		for _, extension := range c.Extensions {
			name, value, _ := strings.Cut(extension, "=")
			login.OAuth.Extensions[name] = value
		}
	}
	return login, nil
}

func tokenSource(c *config.SASL) (secret.Source, error) {
	o := c.OAuth
	if o == nil {
		return secret.Func(func(ctx context.Context) (string, error) { return c.Token.Current(ctx), nil }), nil
	}
	files, err := tlsfiles.Load(encryption(o.TLS))
	if err != nil {
		return nil, fmt.Errorf("sasl.oauth: %w", err)
	}
	return &kafkalogin.OAuthClient{TokenURL: o.TokenURL, ID: o.ClientID, Secret: o.ClientSecret.Current, Scopes: o.Scopes, Audience: o.Audience, TLS: files}, nil
}

func awsLogin(c *config.AWSLogin) *kafkasink.AWS {
	if c.WorkloadRole {
		return kafkalogin.AWSRole(c.Endpoint)
	}
	return &kafkasink.AWS{Credentials: func(ctx context.Context) (kafkasink.AWSCredentials, error) {
		return kafkasink.AWSCredentials{
			AccessKeyID: c.AccessKeyID.Current(ctx), SecretAccessKey: c.SecretAccessKey.Current(ctx), SessionToken: c.SessionToken.Current(ctx),
		}, nil
	}}
}

// followHTTPSecrets replaces the values in cfg that come from files with their sources.
func followHTTPSecrets(cfg *httpsink.Config, c config.HTTP) error {
	// The sink checks a source only when it sends, but a bad value should prevent startup.
	if _, err := httpsink.New(httpsink.Config{Secrets: cfg.Secrets, Headers: cfg.Headers}); err != nil {
		return err
	}
	cfg.Secrets, cfg.HeaderSources = nil, map[string]secret.Source{}
	for _, key := range c.Secrets {
		if source := key.Source(); source != nil {
			cfg.SecretSources = append(cfg.SecretSources, source)
		} else {
			cfg.Secrets = append(cfg.Secrets, key.Reveal())
		}
	}
	for _, h := range c.Headers {
		if source := h.Value.Source(); source != nil {
			cfg.HeaderSources[h.Name] = source
		}
	}
	return nil
}
