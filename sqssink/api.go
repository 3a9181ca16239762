package sqssink

import (
	"context"
	"errors"
	"strconv"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/outrider-dev/outrider/internal/sinkkit/awsbatch"
	"github.com/outrider-dev/outrider/internal/sinkkit/awstarget"
)

// maxCachedURLs bounds the memory that a template with many values can take.
const maxCachedURLs = 10_000

// api implements awsbatch.API.
type api struct {
	client *sqs.Client

	mu   sync.Mutex
	urls map[awstarget.Target]string
}

func newAPI(c awsbatch.Client) awsbatch.API {
	return &api{urls: map[awstarget.Target]string{}, client: sqs.New(sqs.Options{
		HTTPClient: c.HTTP, Credentials: c.Credentials, BaseEndpoint: c.Endpoint, Retryer: aws.NopRetryer{},
		// The signature already covers the body, and this check fails a whole request that SQS has accepted.
		DisableMessageChecksumValidation: true,
	})}
}

func inRegion(region string) func(*sqs.Options) { return func(o *sqs.Options) { o.Region = region } }

// Locate caches URLs without expiry, because a queue that is created again has the same URL.
func (a *api) Locate(ctx context.Context, t awstarget.Target) (string, error) {
	if t.URL != "" {
		return t.URL, nil
	}
	a.mu.Lock()
	url, ok := a.urls[t]
	a.mu.Unlock()
	if ok {
		return url, nil
	}
	in := &sqs.GetQueueUrlInput{QueueName: &t.Name}
	if t.Account != "" {
		in.QueueOwnerAWSAccountId = &t.Account
	}
	out, err := a.client.GetQueueUrl(ctx, in, inRegion(t.Region))
	if err != nil {
		return "", err
	}
	if url = aws.ToString(out.QueueUrl); url == "" {
		return "", errors.New("the response to GetQueueUrl has no URL")
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.urls) >= maxCachedURLs {
		clear(a.urls)
	}
	a.urls[t] = url
	return url, nil
}

func (a *api) Send(ctx context.Context, at awsbatch.Location, entries []*awsbatch.Entry) ([]awsbatch.Outcome, error) {
	in := &sqs.SendMessageBatchInput{QueueUrl: &at.Address, Entries: make([]types.SendMessageBatchRequestEntry, len(entries))}
	text := new("String")
	for i, e := range entries {
		attributes := make(map[string]types.MessageAttributeValue, len(e.Attributes))
		for j := range e.Attributes {
			attributes[e.Attributes[j].Name] = types.MessageAttributeValue{DataType: text, StringValue: &e.Attributes[j].Value}
		}
		in.Entries[i] = types.SendMessageBatchRequestEntry{Id: new(strconv.Itoa(i)), MessageBody: &e.Body, MessageAttributes: attributes,
			MessageGroupId: e.GroupID, MessageDeduplicationId: e.DeduplicationID}
	}
	out, err := a.client.SendMessageBatch(ctx, in, inRegion(at.Region))
	if err != nil {
		return nil, err
	}
	outcomes := make([]awsbatch.Outcome, 0, len(entries))
	for _, e := range out.Successful {
		outcomes = append(outcomes, awsbatch.Outcome{ID: aws.ToString(e.Id), MessageID: aws.ToString(e.MessageId)})
	}
	for _, e := range out.Failed {
		outcomes = append(outcomes, awsbatch.Outcome{ID: aws.ToString(e.Id), Failed: true, SenderFault: e.SenderFault,
			Code: aws.ToString(e.Code), Message: aws.ToString(e.Message)})
	}
	return outcomes, nil
}

func (a *api) Describe(ctx context.Context, at awsbatch.Location) (map[string]string, error) {
	out, err := a.client.GetQueueAttributes(ctx, &sqs.GetQueueAttributesInput{
		QueueUrl: &at.Address, AttributeNames: []types.QueueAttributeName{types.QueueAttributeNameAll}}, inRegion(at.Region))
	if err != nil {
		return nil, err
	}
	return out.Attributes, nil
}
