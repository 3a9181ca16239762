module github.com/outrider-dev/outrider/test/sdks

go 1.27.0

require (
	github.com/anthropics/anthropic-sdk-go/v2 v2.19.0
	github.com/aws/aws-sdk-go-v2/service/bedrockruntime v1.64.0
	github.com/google/go-github/v93 v93.0.0
	github.com/openai/openai-go/v3 v3.105.0
	github.com/outrider-dev/outrider v0.0.0
	github.com/stripe/stripe-go/v85 v85.0.0
	google.golang.org/genai v1.79.1
)

replace github.com/outrider-dev/outrider => ../..
