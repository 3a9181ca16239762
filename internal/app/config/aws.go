package config

import (
	"reflect"
	"regexp"
	"time"
)

// AWSLogin selects AWS credentials. It requires exactly one of `workload_role`, `profile`,
// `from_environment` and the access keys.
type AWSLogin struct {
	// Uses the IAM role of the EKS pod, ECS task or EC2 instance.
	WorkloadRole bool `yaml:"workload_role" default:"false"`

	// URL that issues the credentials of `workload_role`, such as a private STS endpoint.
	Endpoint string `yaml:"endpoint" means:"the platform's endpoint"`

	// Access key ID. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	AccessKeyID Secret `yaml:"access_key_id" means:"none"`

	// Secret access key. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	SecretAccessKey Secret `yaml:"secret_access_key" means:"none"`

	// Session token of temporary keys. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	SessionToken Secret `yaml:"session_token" means:"none"`

	// Name of a profile in the AWS CLI's files. It can use SSO or `credential_process`.
	Profile string `yaml:"profile" means:"none"`

	// Uses the keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY if they are set, otherwise the
	// profile in AWS_PROFILE if it is set, and otherwise the workload role. A `--to` URL does this.
	FromEnvironment bool `yaml:"from_environment" default:"false"`

	// A role to assume with the credentials above, for example in another account.
	AssumeRole *AWSRole `yaml:"assume_role" means:"none"`

	// Region of STS requests and of RDS tokens. Without it, STS requests prefer AWS_REGION, and tokens
	// the region in the database's host name.
	Region string `yaml:"region" means:"AWS_REGION, or the region of the service"`
}

// AWSRole configures the STS action AssumeRole.
type AWSRole struct {
	// ARN of the role.
	ARN string `yaml:"arn" needed:"true"`

	// External ID, if the role's trust policy requires one. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	ExternalID Secret `yaml:"external_id" means:"none"`

	// Session name, which CloudTrail records.
	SessionName string `yaml:"session_name" default:"outrider"`

	// Lifetime of each session. STS allows at most 1h if the credentials above are those of a role.
	Duration time.Duration `yaml:"duration" default:"1h" min:"15m" max:"12h"`

	// URL of STS, such as a VPC endpoint. It must use `https://` unless the host is a loopback address.
	Endpoint string `yaml:"endpoint" means:"the region's STS endpoint"`
}

var (
	awsRoleARN     = regexp.MustCompile(`^arn:aws[a-z-]*:iam::\d{12}:role/[!-~]+$`)
	awsSessionName = regexp.MustCompile(`^[\w+=,.@-]{2,64}$`)
	awsRegionName  = regexp.MustCompile(`^[a-z]{2,4}(-[a-z]+)+-\d+$`)
)

// awsLoginOfURL returns the aws block of a --to URL.
func awsLoginOfURL() *AWSLogin { return &AWSLogin{FromEnvironment: true} }

// HasKeys reports whether the block contains access keys.
func (a *AWSLogin) HasKeys() bool {
	return !a.AccessKeyID.IsZero() || !a.SecretAccessKey.IsZero() || !a.SessionToken.IsZero()
}

// IsAWSRegion reports whether name has the form of a region, such as eu-west-1.
func IsAWSRegion(name string) bool { return awsRegionName.MatchString(name) }

// RDSLogin returns the aws block of the source's database, or nil.
func (s *Source) RDSLogin() *AWSLogin {
	switch {
	case s.Postgres != nil:
		return s.Postgres.AWS
	case s.MySQL != nil:
		return s.MySQL.AWS
	}
	return nil
}

// AWSBlock is an aws block and its owner.
type AWSBlock struct {
	*AWSLogin
	// Key is relative to the owner, such as kafka.sasl.aws.
	Key string
	// Destination is "" for a block of the source.
	Destination string
}

// AWSBlocks returns the aws blocks of a source and of its destinations.
func (c *Config) AWSBlocks(s Source) []AWSBlock {
	blocks := findAWSBlocks(reflect.ValueOf(s), AWSBlock{})
	for _, d := range c.DestinationsOf(s.Name) {
		blocks = append(blocks, findAWSBlocks(reflect.ValueOf(d), AWSBlock{Destination: d.Name})...)
	}
	return blocks
}

// findAWSBlocks searches the keys under v, whose position is at.
func findAWSBlocks(v reflect.Value, at AWSBlock) (blocks []AWSBlock) {
	if at.AWSLogin, _ = reflect.TypeAssert[*AWSLogin](v); at.AWSLogin != nil {
		return []AWSBlock{at}
	}
	if v = reflect.Indirect(v); v.Kind() != reflect.Struct {
		return nil
	}
	for i := range v.NumField() {
		if key := v.Type().Field(i).Tag.Get("yaml"); key != "" {
			blocks = append(blocks, findAWSBlocks(v.Field(i), AWSBlock{Key: join(at.Key, key), Destination: at.Destination})...)
		}
	}
	return blocks
}

// awsLogin checks the aws block at path. It accepts nil.
func (k *checker) awsLogin(path string, a *AWSLogin) {
	if a == nil || !k.sound(path) {
		return
	}
	var given []string
	for _, key := range (kinds{{"workload_role", a.WorkloadRole}, {"profile", a.Profile != ""}, {"from_environment", a.FromEnvironment}, {"access keys", a.HasKeys()}}) {
		if key.given {
			given = append(given, key.name)
		}
	}
	switch {
	case len(given) > 1:
		k.bad(join(path, given[0]), "cannot be combined with %s", given[1])
	case len(given) == 0 || a.HasKeys() && (a.AccessKeyID.IsZero() || a.SecretAccessKey.IsZero()):
		k.bad(path, "requires workload_role: true, or access_key_id and secret_access_key, or profile, or from_environment: true")
	case a.Endpoint != "" && (!a.WorkloadRole || serviceURL(a.Endpoint) == nil):
		k.bad(path+".endpoint", "must be an HTTP URL, and requires workload_role")
	}
	if a.Region != "" && !IsAWSRegion(a.Region) {
		k.bad(path+".region", "is %q; expected a region such as eu-west-1", a.Region)
	}
	if a.AssumeRole != nil {
		a.AssumeRole.check(k, path+".assume_role")
	}
}

func (r *AWSRole) check(k *checker, path string) {
	if !awsRoleARN.MatchString(r.ARN) {
		k.bad(path+".arn", "is %q; expected arn:aws:iam::ACCOUNT:role/NAME", r.ARN)
	}
	if !awsSessionName.MatchString(r.SessionName) {
		k.bad(path+".session_name", "must have 2 to 64 letters, digits or characters of _+=,.@-")
	}
	if r.Endpoint != "" && !isPrivateChannel(r.Endpoint) {
		k.bad(path+".endpoint", "must be an https:// URL without credentials")
	}
}
