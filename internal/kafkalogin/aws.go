package kafkalogin

import (
	"context"
	"net/http"
	"net/url"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/outrider-dev/outrider/kafkasink"
)

// AWSRole uses the temporary keys of the IAM role of this pod, task or instance.
// endpoint, if set, replaces the address of the service that issues them.
func AWSRole(endpoint string) *kafkasink.AWS {
	transport := &http.Transport{DisableKeepAlives: true, Proxy: func(r *http.Request) (*url.URL, error) {
		if r.URL.Scheme != "https" { // a metadata service, which is local to the host
			return nil, nil
		}
		return http.ProxyFromEnvironment(r)
	}}
	cached := credentials.New(&credentials.IAM{Endpoint: endpoint, Client: &http.Client{Transport: transport, Timeout: requestTimeout}})
	return &kafkasink.AWS{Credentials: func(ctx context.Context) (kafkasink.AWSCredentials, error) {
		v, err := cached.GetWithContext(&credentials.CredContext{Context: ctx})
		return kafkasink.AWSCredentials{AccessKeyID: v.AccessKeyID, SecretAccessKey: v.SecretAccessKey, SessionToken: v.SessionToken}, err
	}}
}
