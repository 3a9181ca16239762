// Package sdks tests task.SDKOutcome with the errors of real SDKs against a mock. It is a module of its own, so that they are no dependencies of Outrider.
package sdks

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/anthropics/anthropic-sdk-go/v2"
	anthropicoption "github.com/anthropics/anthropic-sdk-go/v2/option"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/bedrockruntime"
	"github.com/google/go-github/v93/github"
	"github.com/openai/openai-go/v3"
	openaioption "github.com/openai/openai-go/v3/option"
	"github.com/stripe/stripe-go/v85"
	"google.golang.org/genai"

	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/task"
)

const (
	reason  = "the reason of the provider"
	refused = 0
)

var sdks = map[string]func(ctx context.Context, url string) error{
	"anthropic": func(ctx context.Context, url string) error {
		client := anthropic.NewClient(anthropicoption.WithBaseURL(url), anthropicoption.WithAPIKey("k"), anthropicoption.WithMaxRetries(0))
		_, err := client.Models.List(ctx, anthropic.ModelListParams{})
		return err
	},
	"bedrock": func(ctx context.Context, url string) error {
		login := aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: "k", SecretAccessKey: "s"}, nil
		})
		client := bedrockruntime.New(bedrockruntime.Options{BaseEndpoint: &url, Region: "us-east-1", Credentials: login, RetryMaxAttempts: 1})
		_, err := client.InvokeModel(ctx, &bedrockruntime.InvokeModelInput{ModelId: new("m"), Body: []byte("{}")})
		return err
	},
	"gemini": func(ctx context.Context, url string) error {
		client, err := genai.NewClient(ctx, &genai.ClientConfig{APIKey: "k", Backend: genai.BackendGeminiAPI, HTTPOptions: genai.HTTPOptions{BaseURL: url}})
		if err == nil {
			_, err = client.Models.GenerateContent(ctx, "m", genai.Text("hello"), nil)
		}
		return err
	},
	"github": func(ctx context.Context, url string) error {
		client, err := github.NewClient(github.WithEnterpriseURLs(url, url))
		if err == nil {
			_, _, err = client.Users.Get(ctx, "u")
		}
		return err
	},
	"openai": func(ctx context.Context, url string) error {
		client := openai.NewClient(openaioption.WithBaseURL(url), openaioption.WithAPIKey("k"), openaioption.WithMaxRetries(0))
		_, err := client.Models.List(ctx)
		return err
	},
	"stripe": func(ctx context.Context, url string) error {
		quiet := &stripe.LeveledLogger{Level: stripe.LevelNull}
		backends := stripe.NewBackendsWithConfig(&stripe.BackendConfig{URL: &url, MaxNetworkRetries: new(int64(0)), LeveledLogger: quiet})
		_, err := stripe.NewClient("sk_test", stripe.WithBackends(backends)).V1PaymentIntents.Retrieve(ctx, "p", nil)
		return err
	},
}

func outcomeOf(t *testing.T, sdk string, status int, errorType string) *taskfail.Failure {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Retry-After", "7")
		w.WriteHeader(status)
		further := map[string]string{"gemini": fmt.Sprintf(`"code": %d, `, status), "stripe": `"payment_intent": {"client_secret": "secret"}, `}[sdk]
		fmt.Fprintf(w, `{"message": %[1]q, "error": {%[3]s"type": %[2]q, "message": %[1]q}}`, reason, errorType, further)
	}))
	defer server.Close()
	if status == refused {
		server.Close()
	}
	return taskfail.Of(task.SDKOutcome(sdks[sdk](t.Context(), server.URL)))
}

func TestSDKs(t *testing.T) {
	for sdk := range sdks {
		for status, want := range map[int]taskfail.Kind{429: taskfail.HoldType, 503: taskfail.HoldType, 400: taskfail.Retry, 500: taskfail.Retry} {
			f := outcomeOf(t, sdk, status, "api_error")
			if f.Kind != want || !strings.HasPrefix(f.Error(), fmt.Sprint("the API answered ", status)) || !strings.Contains(f.Error(), reason) {
				t.Errorf("%s, status %d: kind %d: %v", sdk, status, f.Kind, f)
			}
			if hasHeaders := sdk != "gemini"; hasHeaders && want == taskfail.HoldType && f.After != 7*time.Second {
				t.Errorf("%s, status %d: the hold lasts %v", sdk, status, f.After)
			}
		}
		if f := outcomeOf(t, sdk, refused, ""); f.Kind != taskfail.HoldType {
			t.Errorf("%s, refused connection: kind %d: %v", sdk, f.Kind, f)
		}
	}
	if f := outcomeOf(t, "stripe", http.StatusPaymentRequired, "card_error"); f.Kind != taskfail.Reject || f.Error() != "the API answered 402: card_error: "+reason {
		t.Errorf("a declined card: kind %d: %v", f.Kind, f)
	}
}
