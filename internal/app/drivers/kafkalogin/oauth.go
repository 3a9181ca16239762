// Package kafkalogin obtains the short-lived credentials that Kafka's SASL mechanisms use.
package kafkalogin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/outrider-dev/outrider/internal/sinkkit/tlsfiles"
)

const requestTimeout = 10 * time.Second

// OAuthClient is a secret.Source of access tokens from the OAuth 2.0 client credentials grant.
type OAuthClient struct {
	TokenURL string
	ID       string
	Secret   func(context.Context) string
	Scopes   []string
	Audience string
	TLS      *tlsfiles.Loader

	mu      sync.Mutex
	token   *oauth2.Token
	renewAt time.Time
}

// Current returns a token, and renews it after half of its lifetime. If renewal fails,
// the token is used until it expires.
func (c *OAuthClient) Current(ctx context.Context) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.renewAt) {
		return c.token.AccessToken, nil
	}
	if token, err := c.request(ctx); err == nil {
		c.token = token
	} else if c.token == nil || time.Now().After(c.token.Expiry) {
		return "", err
	}
	c.renewAt = time.Now().Add(time.Until(c.token.Expiry) / 2) // in the past if the lifetime is unknown
	return c.token.AccessToken, nil
}

func (c *OAuthClient) request(ctx context.Context) (*oauth2.Token, error) {
	grant := clientcredentials.Config{TokenURL: c.TokenURL, ClientID: c.ID, ClientSecret: c.Secret(ctx), Scopes: c.Scopes}
	if c.Audience != "" {
		grant.EndpointParams = url.Values{"audience": {c.Audience}}
	}
	client := &http.Client{
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: c.TLS.Current(), DisableKeepAlives: true},
		// A redirect could forward the client secret to another host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	token, err := grant.Token(context.WithValue(ctx, oauth2.HTTPClient, client))
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its text can echo the request
		return nil, fmt.Errorf("the token endpoint returned status %d and error code %.40q", refusal.Response.StatusCode, refusal.ErrorCode)
	}
	return token, err
}
