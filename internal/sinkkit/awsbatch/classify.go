package awsbatch

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sinkkit/awstarget"
	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/sink"
)

// fault is the meaning of an error code.
type fault uint8

const (
	faultOther fault = iota
	faultThrottled
	faultCredentials
	faultDenied
	faultOrganization
	faultEndpoint
	faultKey
	faultMissing
	faultOversize
	faultInvalid
	faultServer
)

// faultOf interprets an error code. The two services, their protocols and the results of single
// entries spell the same code differently, as in KmsThrottled and KMS.ThrottlingException.
func faultOf(code, message string) fault {
	code = strings.TrimSuffix(strings.TrimPrefix(strings.ToLower(code), "aws.simplequeueservice."), "exception")
	switch {
	case strings.Contains(code, "throttl"):
		return faultThrottled
	case strings.HasPrefix(code, "kms"):
		return faultKey
	}
	switch code {
	case "overlimit", "requestlimitexceeded", "toomanyrequests", "slowdown":
		return faultThrottled
	case "expiredtoken", "tokenrefreshrequired", "invalidclienttokenid", "unrecognizedclient", "invalidaccesskeyid", "invalidsecurity",
		"signaturedoesnotmatch", "invalidsignature", "incompletesignature", "missingauthenticationtoken", "authfailure",
		"requestexpired", "requesttimetooskewed", "optinrequired":
		return faultCredentials
	case "accessdenied", "authorizationerror", "notauthorized":
		if strings.Contains(message, "service control policy") {
			return faultOrganization
		}
		return faultDenied
	case "unknownoperation", "invalidaction": // the endpoint belongs to another service
		return faultEndpoint
	case "queuedoesnotexist", "nonexistentqueue", "notfound", "resourcenotfound", "invalidaddress", "queuedeletedrecently":
		return faultMissing
	case "batchrequesttoolong", "requestentitytoolarge":
		return faultOversize
	case "invalidparameter", "invalidparametervalue", "parametervalueinvalid", "invalidmessagecontents",
		"invalidattributename", "invalidattributevalue", "validation", "validationerror":
		return faultOfParameter(strings.ToLower(message))
	case "internalerror", "internalfailure", "internalservererror", "serviceunavailable", "requesttimeout":
		return faultServer
	}
	return faultOther
}

// faultOfParameter distinguishes the causes that share the code for an invalid parameter.
func faultOfParameter(message string) fault {
	switch {
	case strings.Contains(message, "message must be shorter"), strings.Contains(message, "message too long"), message == "messagetoolong":
		return faultOversize
	case strings.Contains(message, "topicarn"), strings.Contains(message, "topic name"), strings.Contains(message, "queueurl"):
		return faultMissing
	case strings.Contains(message, "messagegroupid"): // the sink sends valid ones, so the target does not support them
		return faultOther
	}
	return faultInvalid
}

const hintReach = "check the region, the endpoint and the network path, including proxies and VPC endpoints"

// classifyError returns the result of a failed request. ctx is that of the caller, without the request's timeout.
func (x *exchange) classifyError(ctx context.Context, err error) sink.Result {
	status := 0
	if response, ok := errors.AsType[*smithyhttp.ResponseError](err); ok {
		status = response.HTTPStatusCode()
	}
	if status >= http.StatusMultipleChoices {
		return x.classifyResponse(status, err)
	}
	r := sink.Result{Status: x.statusWithoutResponse(), Class: sink.ClassUnreachable}
	network, _ := errors.AsType[net.Error](err)
	switch _, noCredentials := errors.AsType[credentialsError](err); {
	case ctx.Err() != nil && r.Status == sink.NotSent:
		return stopped()
	case ctx.Err() != nil:
		r.Class, r.Err = sink.ClassStopped, errors.New("publish canceled while the message was in flight")
	case noCredentials:
		r.Class, r.Err = sink.ClassAuth, err
	case r.Status == sink.NotSent:
		r.Err = outrider.WithHint(fmt.Errorf("cannot reach %s: %w", x.serviceName(), rootCause(err)), hintReach)
	case network != nil && network.Timeout():
		r.Class, r.Err = sink.ClassTimeout, fmt.Errorf("%s did not respond within %v", x.serviceName(), x.cfg.Timeout)
	default:
		r.Err = outrider.WithHint(fmt.Errorf("no valid response from %s: %w", x.serviceName(), rootCause(err)), hintReach)
	}
	return r
}

func (x *exchange) statusWithoutResponse() sink.Status {
	if x.mayHaveSent.Load() {
		return sink.Unknown
	}
	return sink.NotSent
}

// rootCause removes the SDK's prefixes, which contain a request ID and would keep equal errors from being grouped.
func rootCause(err error) error {
	if e, ok := errors.AsType[*smithyhttp.RequestSendError](err); ok {
		return e.Err
	}
	if e, ok := errors.AsType[*smithyhttp.ResponseError](err); ok {
		return e.Err
	}
	return err
}

// classifyResponse returns the result of a response with an error status.
func (x *exchange) classifyResponse(status int, err error) sink.Result {
	code, message, fromService := fmt.Sprint("HTTP ", status), http.StatusText(status), false
	if e, ok := errors.AsType[smithy.APIError](err); ok && e.ErrorCode() != "" && e.ErrorCode() != "UnknownError" {
		code, message, fromService = e.ErrorCode(), e.ErrorMessage(), true
	}
	f := faultOf(code, message)
	switch {
	case f == faultThrottled, status == http.StatusTooManyRequests:
		f = faultThrottled
	case status >= http.StatusInternalServerError, status == http.StatusRequestTimeout:
		f = faultServer
	case status == http.StatusRequestEntityTooLarge:
		f = faultOversize
	case !fromService: // a proxy or another server responded
		return sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable, Err: outrider.WithHint(x.serviceError(code, message), hintReach)}
	}
	if (f == faultInvalid || f == faultOversize) && !x.mayHaveSent.Load() { // the request had only the target's name
		f = faultMissing
	}
	return x.resultOf(f, x.serviceError(code, message))
}

// classifyEntry returns the result of an entry that failed in a successful request.
func (x *exchange) classifyEntry(o Outcome) sink.Result {
	f := faultOf(o.Code, o.Message)
	if f == faultOther && !o.SenderFault {
		f = faultServer
	}
	return x.resultOf(f, x.serviceError(o.Code, o.Message))
}

func (x *exchange) resultOf(f fault, err error) sink.Result {
	result := func(status sink.Status, class sink.Class, hint string) sink.Result {
		return sink.Result{Status: status, Class: class, Err: outrider.WithHint(err, hint)}
	}
	switch f {
	case faultThrottled:
		return result(sink.Retry, sink.ClassThrottled, "events wait until AWS accepts them; enable high throughput for FIFO, or raise the quota that the error names")
	case faultCredentials:
		if cache, ok := x.cfg.Credentials.(interface{ Invalidate() }); ok {
			cache.Invalidate()
		}
		return result(sink.NotSent, sink.ClassAuth, "renew or correct the AWS credentials, and check this host's clock")
	case faultDenied:
		actions := "sqs:SendMessage and sqs:GetQueueUrl"
		if x.cfg.Service == awstarget.SNS {
			actions = "sns:Publish"
		}
		return result(sink.Retry, sink.ClassAuth, "allow "+actions+" on the "+x.cfg.Service.Noun())
	case faultOrganization:
		return result(sink.NotSent, sink.ClassAuth, "check the service control policies of the AWS organization")
	case faultEndpoint:
		return result(sink.NotSent, sink.ClassUnreachable, hintReach)
	case faultKey:
		return result(sink.Retry, sink.ClassAuth, "check that the KMS key is enabled, and allow kms:GenerateDataKey and kms:Decrypt on it")
	case faultMissing:
		return result(sink.Retry, sink.ClassNoTarget, fmt.Sprintf("create the %s in %s, or correct its name, region or account", x.cfg.Service.Noun(), x.target.Region))
	case faultOversize:
		return sink.Result{Status: sink.Reject, Class: sink.ClassOversize, Err: err}
	case faultInvalid:
		return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid, Err: err}
	case faultServer:
		return sink.Result{Status: x.statusWithoutResponse(), Class: sink.ClassUnreachable, Err: err}
	}
	return sink.Result{Status: sink.Retry, Class: sink.ClassRefused, Err: err}
}

// serviceError describes an error response. A signature error quotes the request after its first line,
// including the session token.
func (x *exchange) serviceError(code, message string) error {
	message, _, _ = strings.Cut(strings.TrimSpace(message), "\n")
	if token := x.credentials.SessionToken; token != "" {
		message = strings.ReplaceAll(message, token, "***")
	}
	return fmt.Errorf("%s %s %s: %s: %s", x.serviceName(), x.cfg.Service.Noun(), x.target.Name, code, message)
}

func (s *Sink) serviceName() string { return strings.ToUpper(string(s.cfg.Service)) }

func redactTarget(target string) string {
	if strings.Contains(target, "://") {
		return redact.URL(target)
	}
	return target
}
