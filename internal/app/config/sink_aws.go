package config

import (
	"cmp"
	"errors"
	"net/url"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sinkkit/awstarget"
	"github.com/outrider-dev/outrider/route"
)

// awsSink implements the blocks SQS and SNS, which have the same keys.
type awsSink SQS

func (c *awsSink) traitsFor(service awstarget.Service, urlForm string) sinkTraits {
	traceName := "aws_sqs"
	if service == awstarget.SNS {
		traceName = "aws.sns"
	}
	return sinkTraits{
		schemes: []string{string(service)}, urlForm: urlForm, hasQuery: true, traceName: traceName,
		starter: string(service) + `:
      region: {{text .Region}}
{{- if .Endpoint}}
      endpoint: {{text .Endpoint}}
{{- end}}
      # Uses AWS_ACCESS_KEY_ID or AWS_PROFILE if one is set, and otherwise the workload role.
      aws: {from_environment: true}`,
		tls: &c.TLS, timeoutKey: "timeout", timeout: c.Timeout,
		limits:        inFlightLimit(c.MaxInFlight, 10),
		targetProblem: func(t route.Template) string { return c.targetProblem(service, t) },
	}
}

// targetProblem checks a template with a valid value in place of its fields.
func (c *awsSink) targetProblem(service awstarget.Service, t route.Template) string {
	text := literals(t)
	if at := strings.LastIndexAny(t.String(), "/:"); at >= 0 && strings.Contains(t.String()[:at], "{") {
		return "" // the event selects the account or the region
	}
	if _, err := (awstarget.Defaults{Account: c.Account, HasEndpoint: c.Endpoint != ""}).Resolve(service, text); err != nil {
		return err.Error()
	}
	return ""
}

func (c *awsSink) checkFor(service awstarget.Service, k *checker, path string, d *Destination) {
	if !k.sound(path) {
		return
	}
	if c.AWS == nil {
		k.bad(path, "requires the key aws, such as aws: {workload_role: true}")
	}
	k.awsLogin(path+".aws", c.AWS)
	// The dead-letter destination shares this block, so the default is stored in it.
	if rules := d.Rules(); c.Region == "" && len(rules) > 0 {
		c.Region = awstarget.RegionOf(rules[0].To.String())
	}
	switch {
	case c.Region == "":
		k.bad(path, "requires the key region, unless the first target contains the %s's region", service.Noun())
	case !awstarget.IsRegion(c.Region) || c.Endpoint == "" && !awsRegionName.MatchString(c.Region):
		k.bad(path+".region", "is %q; expected a region such as eu-west-1", c.Region)
	}
	if c.Account != "" && !awstarget.IsAccount(c.Account) {
		k.bad(path+".account", "is %q; expected 12 digits", c.Account)
	}
	switch u := serviceURL(c.Endpoint); {
	case c.Endpoint != "" && u == nil:
		k.bad(path+".endpoint", "must be an HTTP URL without credentials")
	case c.TLS != nil && u != nil && u.Scheme == "http":
		k.bad(path+".tls", "requires an https:// endpoint")
	}
	if err := awstarget.CheckPinned(c.Attributes); err != nil {
		k.bad(path+".attributes", "%v", err)
	}
	k.tls(path+".tls", c.TLS)
}

func (c *awsSink) setFromURL(u sinkURL) error {
	const hint = "use sqs://REGION/QUEUE or sns://REGION/ACCOUNT/TOPIC, and add ?endpoint=URL for an emulator; credentials come from AWS_ACCESS_KEY_ID, AWS_PROFILE or the workload role"
	options, err := url.ParseQuery(u.query)
	c.Region, c.Endpoint, c.AWS = u.hosts, options.Get("endpoint"), awsLoginOfURL()
	delete(options, "endpoint")
	switch {
	case !awstarget.IsRegion(u.hosts):
		return outrider.WithHint(errors.New("the destination URL must have a region in place of a host"), hint)
	case err != nil || len(options) > 0:
		return outrider.WithHint(errors.New("the destination URL supports only the option endpoint"), hint)
	}
	return nil
}

func (c *awsSink) addressFor(service awstarget.Service, target string) string {
	if name := strings.TrimPrefix(target, "/"); awstarget.RegionOf(name) != "" {
		return name
	}
	return string(service) + "://" + cmp.Or(c.Region, "unknown") + target
}

// expandAWSTarget turns an ARN or the URL of a queue on AWS into a --to URL, and returns other text unchanged.
func expandAWSTarget(to string) string {
	region := awstarget.RegionOf(to)
	switch {
	case region == "":
		return to
	case strings.HasPrefix(to, "https:"):
		return "sqs://" + region + "/" + to
	}
	if service := awstarget.Service(strings.Split(to, ":")[2]); service == awstarget.SQS || service == awstarget.SNS {
		return string(service) + "://" + region + "/" + to
	}
	return to
}
