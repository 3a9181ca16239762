package driverkit

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/config"
)

// Driver is service.Driver.
type Driver interface{ AddTo(*Set) }

// Link stores the drivers in c. If c needs a driver that is not among them, the error is of type Missing.
func Link(c *config.Config, drivers ...Driver) error {
	s := &Set{Sinks: map[string]func(config.Destination, *slog.Logger) Sink{}}
	for _, d := range drivers {
		d.AddTo(s)
	}
	c.Drivers = s
	missing := Missing{}
	missing.add(c.Listen != config.Off && s.Metrics == nil, "metrics", "the setting listen")
	missing.add(c.Tracing != nil && s.Tracing == nil, "otlp", "the setting tracing")
	for i := range c.Sources {
		c.Sources[i].Drivers = s
		missing.addSource(c, c.Sources[i], s)
	}
	for i, d := range c.Destinations {
		c.Destinations[i].Drivers = s
		if !isBuiltIn(d) {
			missing.add(s.Sinks[d.SinkKey()] == nil, d.SinkKey(), "destination "+d.Name)
		}
	}
	if len(missing) > 0 {
		return missing
	}
	return nil
}

// isBuiltIn reports whether package drivers opens the sink itself.
func isBuiltIn(d config.Destination) bool {
	return d.Kafka != nil || d.HTTP != nil || d.Log != nil || d.Listener != nil || d.Go != nil
}

// Missing is the error for drivers that a program has not named. Its keys are packages under
// service/, and each value is the first setting that needs the package.
//
// The message has the fix itself, not as a hint, because most programs only print the error of service.New.
type Missing map[string]string

func (m Missing) add(lacks bool, driver, user string) {
	if lacks && m[driver] == "" {
		m[driver] = user
	}
}

func (m Missing) addSource(c *config.Config, src config.Source, s *Set) {
	name := "source " + src.Name
	m.add(src.SQLite != nil && s.SQLite == nil, "sqlite", name)
	m.add(src.Schemas != nil && s.Schemas == nil, "schemas", "the schemas block of "+name)
	if r := src.Retention; r != nil && r.Archive != nil {
		m.add(r.Archive.S3 != nil && s.S3 == nil, "s3", "the archive of "+name)
		m.add(r.Archive.Format == "parquet" && s.Parquet == nil, "parquet", "the archive of "+name)
	}
	for _, b := range c.AWSBlocks(src) {
		owner := name
		if b.Destination != "" {
			owner = "destination " + b.Destination
		}
		// The drivers of SQS and SNS include that of AWS, so the error need not name it.
		needsSDK := b.AWSLogin == src.RDSLogin() || !hasOnlyKeys(b.AWSLogin) && b.Key != "sqs.aws" && b.Key != "sns.aws"
		m.add(needsSDK && s.AWS == nil, "aws", b.Key+" of "+owner)
	}
}

func (m Missing) Error() string {
	var needs, imports, values []string
	for _, driver := range slices.Sorted(maps.Keys(m)) {
		needs = append(needs, fmt.Sprintf("%s needs the driver %s", m[driver], driver))
		imports = append(imports, `"github.com/outrider-dev/outrider/service/`+driver+`"`)
		values = append(values, driver+".Driver{}")
	}
	return fmt.Sprintf("%s; import %s, and add to service.Config.Drivers: []service.Driver{%s}",
		strings.Join(needs, ", and "), strings.Join(imports, " and "), strings.Join(values, ", "))
}
