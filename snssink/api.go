package snssink

import (
	"context"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sns/types"

	"github.com/outrider-dev/outrider/internal/sinkkit/awsbatch"
	"github.com/outrider-dev/outrider/internal/sinkkit/awstarget"
)

// api implements awsbatch.API.
type api struct{ client *sns.Client }

func newAPI(c awsbatch.Client) awsbatch.API {
	return api{sns.New(sns.Options{HTTPClient: c.HTTP, Credentials: c.Credentials, BaseEndpoint: c.Endpoint, Retryer: aws.NopRetryer{}})}
}

func inRegion(region string) func(*sns.Options) { return func(o *sns.Options) { o.Region = region } }

func (api) Locate(_ context.Context, t awstarget.Target) (string, error) { return t.TopicARN(), nil }

func (a api) Send(ctx context.Context, at awsbatch.Location, entries []*awsbatch.Entry) ([]awsbatch.Outcome, error) {
	in := &sns.PublishBatchInput{TopicArn: &at.Address, PublishBatchRequestEntries: make([]types.PublishBatchRequestEntry, len(entries))}
	text := new("String")
	for i, e := range entries {
		attributes := make(map[string]types.MessageAttributeValue, len(e.Attributes))
		for j := range e.Attributes {
			attributes[e.Attributes[j].Name] = types.MessageAttributeValue{DataType: text, StringValue: &e.Attributes[j].Value}
		}
		in.PublishBatchRequestEntries[i] = types.PublishBatchRequestEntry{Id: new(strconv.Itoa(i)), Message: &e.Body, MessageAttributes: attributes,
			MessageGroupId: e.GroupID, MessageDeduplicationId: e.DeduplicationID}
	}
	out, err := a.client.PublishBatch(ctx, in, inRegion(at.Region))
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

func (a api) Describe(ctx context.Context, at awsbatch.Location) (map[string]string, error) {
	out, err := a.client.GetTopicAttributes(ctx, &sns.GetTopicAttributesInput{TopicArn: &at.Address}, inRegion(at.Region))
	if err != nil {
		return nil, err
	}
	return out.Attributes, nil
}
