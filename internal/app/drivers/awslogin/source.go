package awslogin

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/smithy-go"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/secret"
)

// maxCause limits the length of a cause, which can be an error page.
const maxCause = 500

// source describes an issuer of credentials.
type source struct {
	name    string
	hint    string
	secrets []string // sent to the issuer, which can quote them in an error
}

// result checks the response of the issuer, and adds the source's name to it.
func (s source) result(c aws.Credentials, err error) (aws.Credentials, error) {
	switch {
	case err != nil:
	case !c.HasKeys():
		err = errors.New("the access key ID or the secret access key is empty")
	case c.Expired():
		err = fmt.Errorf("the credentials expired at %s; if that is not in the past, correct this host's clock", c.Expires.UTC().Format(time.RFC3339))
	default:
		c.Source = s.name
		return c, nil
	}
	return aws.Credentials{}, outrider.WithHint(fmt.Errorf("%w from %s: %s", secret.ErrUnavailable, s.name, s.cause(err)), s.hint)
}

// cause returns the text of err without secrets.
func (s source) cause(err error) string {
	text := err.Error()
	if api, ok := errors.AsType[smithy.APIError](err); ok && api.ErrorCode() != "" {
		text = api.ErrorCode() + ": " + api.ErrorMessage()
	}
	if strings.Contains(err.Error(), "parse failed of process output") { // the SDK appends that output
		return "the output of credential_process is not the expected JSON"
	}
	for _, value := range s.secrets {
		if value = strings.TrimSpace(value); value != "" {
			text = strings.ReplaceAll(text, value, "***")
		}
	}
	text, _, _ = strings.Cut(text, "\n") // a signature error continues with the signed headers
	return fmt.Sprintf("%.*s", maxCause, text)
}
