// Package awstarget parses the names of SQS queues and SNS topics, and validates the names of
// message attributes. It links no SDK, so that the configuration can use it.
package awstarget

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// Service is the name of a service in ARNs.
type Service string

// The services.
const (
	SQS Service = "sqs"
	SNS Service = "sns"
)

// Noun returns "queue" or "topic".
func (s Service) Noun() string {
	if s == SQS {
		return "queue"
	}
	return "topic"
}

// Target is a queue or a topic. Only Name is always set.
type Target struct {
	Name, Account, Region, Partition string
	// URL is set if the target was given as a queue URL. Region is then set if its host is a
	// standard AWS endpoint.
	URL string
}

// FIFO reports whether the target is a FIFO queue or topic. AWS requires the suffix of exactly those.
func (t Target) FIFO() bool { return strings.HasSuffix(t.Name, ".fifo") }

// TopicARN returns the ARN of a topic that has an account and a region.
func (t Target) TopicARN() string {
	return "arn:" + cmp.Or(t.Partition, partitionOf(t.Region)) + ":sns:" + t.Region + ":" + t.Account + ":" + t.Name
}

func partitionOf(region string) string {
	for _, p := range [][2]string{{"cn-", "aws-cn"}, {"us-gov-", "aws-us-gov"}, {"eusc-", "aws-eusc"}} {
		if strings.HasPrefix(region, p[0]) {
			return p[1]
		}
	}
	return "aws"
}

var (
	namePattern    = regexp.MustCompile(`^[\w-]+(\.fifo)?$`)
	accountPattern = regexp.MustCompile(`^\d{12}$`)
	regionPattern  = regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`)
	queueHost      = regexp.MustCompile(`^(?:sqs\.([a-z0-9-]+)|([a-z0-9-]+)\.queue)\.amazonaws\.(?:com|com\.cn|eu)$`)
)

// IsAccount reports whether text is an account ID.
func IsAccount(text string) bool { return accountPattern.MatchString(text) }

// IsRegion reports whether text can be the name of a region, also on a compatible server.
func IsRegion(text string) bool { return regionPattern.MatchString(text) }

// RegionOf returns the region in an ARN or in the URL of a queue on AWS, or "". It ignores the
// account and the name, so text can be a template.
func RegionOf(text string) string {
	if parts := strings.Split(text, ":"); parts[0] == "arn" && len(parts) >= 6 && IsRegion(parts[3]) {
		return parts[3]
	}
	rest, ok := strings.CutPrefix(text, "https://")
	host, _, _ := strings.Cut(rest, "/")
	if m := queueHost.FindStringSubmatch(host); ok && m != nil {
		return m[1] + m[2]
	}
	return ""
}

// Parse accepts NAME, ACCOUNT/NAME, an ARN, and for SQS a queue URL.
func Parse(service Service, text string) (Target, error) {
	t, err := split(service, text)
	maxName := 256
	if service == SQS {
		maxName = 80
	}
	switch {
	case err != nil:
		return t, err
	case len(t.Name) > maxName || !namePattern.MatchString(t.Name):
		return t, fmt.Errorf("a %s name has 1 to %d letters, digits, hyphens or underscores, and can end in .fifo", service.Noun(), maxName)
	case t.URL == "" && t.Name != text && !IsAccount(t.Account):
		return t, errors.New("an account ID has 12 digits")
	}
	return t, nil
}

func split(service Service, text string) (Target, error) {
	switch {
	case strings.HasPrefix(text, "arn:"):
		parts := strings.Split(text, ":")
		if len(parts) != 6 || parts[1] == "" || parts[2] != string(service) || !IsRegion(parts[3]) {
			return Target{}, fmt.Errorf("expected arn:aws:%s:REGION:ACCOUNT:NAME", service)
		}
		return Target{Partition: parts[1], Region: parts[3], Account: parts[4], Name: parts[5]}, nil
	case service == SQS && strings.Contains(text, "://"):
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.User != nil || u.RawQuery != "" || strings.Count(u.Path, "/") < 2 {
			return Target{}, errors.New("expected https://sqs.REGION.amazonaws.com/ACCOUNT/NAME")
		}
		return Target{URL: text, Region: RegionOf(text), Name: u.Path[strings.LastIndexByte(u.Path, '/')+1:]}, nil
	}
	if account, name, ok := strings.Cut(text, "/"); ok {
		return Target{Account: account, Name: name}, nil
	}
	return Target{Name: text}, nil
}

// Defaults are the settings that complete a target.
type Defaults struct {
	Region, Account string
	// HasEndpoint means that requests go to a configured endpoint, and not to that of the region.
	HasEndpoint bool
}

// Resolve parses a target and completes it.
func (d Defaults) Resolve(service Service, text string) (Target, error) {
	t, err := Parse(service, text)
	switch {
	case err != nil:
		return t, err
	case t.URL != "" && t.Region == "" && !d.HasEndpoint: // requests never go to the host of a queue URL
		return t, errors.New("the host is not a standard SQS endpoint, so the endpoint must be configured")
	case service == SNS && t.Account == "" && d.Account == "":
		return t, errors.New("a topic name requires the account; configure it, or use the topic's ARN")
	}
	t.Region, t.Account = cmp.Or(t.Region, d.Region), cmp.Or(t.Account, d.Account)
	return t, nil
}
