package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	snstypes "github.com/aws/aws-sdk-go-v2/service/sns/types"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/outrider-dev/outrider/internal/testkit/awstest"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/snssink"
	"github.com/outrider-dev/outrider/sqssink"
)

// The concurrent requests of both sides. 64 is the sinks' default. moto uses one core,
// so with that many it would take seconds per request.
const sqsRequests, snsRequests = 64, 8

var (
	sqsServer = server{makeSQSQueue, func(address string, r route.Rules) (sink.Sink, error) {
		return sqssink.New(sqssink.Config{Region: awstest.Region, Endpoint: address, Credentials: awstest.Credentials(), Queues: r, MaxInFlight: sqsRequests})
	}, publishSQS}
	snsServer = server{makeSNSTopic, func(address string, r route.Rules) (sink.Sink, error) {
		return snssink.New(snssink.Config{Region: awstest.Region, Endpoint: address, Credentials: awstest.Credentials(), Topics: r, MaxInFlight: snsRequests})
	}, publishSNS}
)

func sqsEndpoint(e *env) string { return e.sqs }
func snsEndpoint(e *env) string { return e.sns }

func awsHTTPClient() *http.Client {
	return &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: sqsRequests}}
}

// sqsClient omits the checksum validation, as the sink does.
func sqsClient(address string, c *http.Client) *sqs.Client {
	return sqs.New(sqs.Options{Region: awstest.Region, BaseEndpoint: &address, Credentials: awstest.Credentials(), HTTPClient: c,
		Retryer: aws.NopRetryer{}, DisableMessageChecksumValidation: true})
}

func snsClient(address string, c *http.Client) *sns.Client {
	return sns.New(sns.Options{Region: awstest.Region, BaseEndpoint: &address, Credentials: awstest.Credentials(), HTTPClient: c, Retryer: aws.NopRetryer{}})
}

func makeSQSQueue(ctx context.Context, address, name string) (string, func(), error) {
	c := awsHTTPClient()
	out, err := sqsClient(address, c).CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: new(name + ".fifo"), Attributes: map[string]string{"FifoQueue": "true"}})
	if err != nil {
		return "", nil, err
	}
	return *out.QueueUrl, func() {
		_, _ = sqsClient(address, c).DeleteQueue(context.WithoutCancel(ctx), &sqs.DeleteQueueInput{QueueUrl: out.QueueUrl})
		c.CloseIdleConnections()
	}, nil
}

func makeSNSTopic(ctx context.Context, address, name string) (string, func(), error) {
	c := awsHTTPClient()
	out, err := snsClient(address, c).CreateTopic(ctx, &sns.CreateTopicInput{Name: new(name + ".fifo"), Attributes: map[string]string{"FifoTopic": "true"}})
	if err != nil {
		return "", nil, err
	}
	return *out.TopicArn, func() {
		_, _ = snsClient(address, c).DeleteTopic(context.WithoutCancel(ctx), &sns.DeleteTopicInput{TopicArn: out.TopicArn})
		c.CloseIdleConnections()
	}, nil
}

// textBody is the events' binary payload as the sinks send it.
var textBody = base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{0xab}, payload))

// awsAttributes are those that the sinks send with an event.
func awsAttributes(n int, add func(name, value string)) {
	headers(n, add)
	add("outrider-encoding", "base64")
}

func publishSQS(ctx context.Context, address, queue string, n int, done func(int)) error {
	c := awsHTTPClient()
	defer c.CloseIdleConnections()
	client := sqsClient(address, c)
	return sendBatches(n, sqsRequests, done, func(first, count int) (int, error) {
		in := &sqs.SendMessageBatchInput{QueueUrl: &queue}
		for i := first; i < first+count; i++ {
			attributes := map[string]sqstypes.MessageAttributeValue{}
			awsAttributes(i, func(name, value string) {
				attributes[name] = sqstypes.MessageAttributeValue{DataType: new("String"), StringValue: &value}
			})
			in.Entries = append(in.Entries, sqstypes.SendMessageBatchRequestEntry{Id: new(strconv.Itoa(i - first)), MessageBody: &textBody,
				MessageAttributes: attributes, MessageGroupId: new(strconv.Itoa(i % keys)), MessageDeduplicationId: attributes["id"].StringValue})
		}
		out, err := client.SendMessageBatch(ctx, in)
		if err != nil {
			return 0, err
		}
		return len(out.Successful), nil
	})
}

func publishSNS(ctx context.Context, address, topic string, n int, done func(int)) error {
	c := awsHTTPClient()
	defer c.CloseIdleConnections()
	client := snsClient(address, c)
	return sendBatches(n, snsRequests, done, func(first, count int) (int, error) {
		in := &sns.PublishBatchInput{TopicArn: &topic}
		for i := first; i < first+count; i++ {
			attributes := map[string]snstypes.MessageAttributeValue{}
			awsAttributes(i, func(name, value string) {
				attributes[name] = snstypes.MessageAttributeValue{DataType: new("String"), StringValue: &value}
			})
			in.PublishBatchRequestEntries = append(in.PublishBatchRequestEntries, snstypes.PublishBatchRequestEntry{Id: new(strconv.Itoa(i - first)),
				Message: &textBody, MessageAttributes: attributes, MessageGroupId: new(strconv.Itoa(i % keys)), MessageDeduplicationId: attributes["id"].StringValue})
		}
		out, err := client.PublishBatch(ctx, in)
		if err != nil {
			return 0, err
		}
		return len(out.Successful), nil
	})
}

// sendBatches sends n messages in full batches. send returns the number that was accepted.
func sendBatches(n, requests int, done func(int), send func(first, count int) (int, error)) error {
	const batch = 10
	var next atomic.Int64
	errs := make([]error, requests)
	var wg sync.WaitGroup
	for i := range errs {
		wg.Go(func() {
			for errs[i] == nil {
				first := int(next.Add(batch)) - batch
				if first >= n {
					return
				}
				count := min(batch, n-first)
				accepted, err := send(first, count)
				if errs[i] = err; err == nil && accepted != count {
					errs[i] = fmt.Errorf("%d of %d messages were accepted", accepted, count)
				}
				done(accepted)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}
