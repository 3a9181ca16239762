// Package sns adds Amazon SNS destinations to package service. It includes the driver of package aws.
//
//	service.Config{Drivers: []service.Driver{sns.Driver{}}, ...}
package sns

import (
	"context"
	"log/slog"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/awslogin"
	"github.com/outrider-dev/outrider/internal/app/drivers/awsreport"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/sinkkit/awsbatch"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/service/aws"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/snssink"
)

// Driver is the service.Driver for Amazon SNS.
type Driver struct{}

// AddTo implements service.Driver.
func (Driver) AddTo(s *driverkit.Set) {
	aws.Driver{}.AddTo(s)
	s.Sinks["sns"] = newSink
}

func newSink(d config.Destination, _ *slog.Logger) driverkit.Sink {
	c := d.SNS
	open := func() (*snssink.Sink, error) {
		return snssink.New(snssink.Config{
			Region: c.Region, Account: c.Account, Endpoint: c.Endpoint, Credentials: awslogin.For(c.AWS, c.Region),
			Topics: d.Rules(), Destination: d.Name, Attributes: c.Attributes, FairQueues: c.FairQueues,
			Timeout: c.Timeout, MaxInFlight: c.MaxInFlight, TLS: driverkit.TLS(c.TLS),
		})
	}
	return driverkit.Sink{
		Open: func() (sink.Sink, error) { return open() }, MaxBytes: awsbatch.DefaultTopicBytes, CheckInBackground: true,
		Diagnose: func(ctx context.Context) ([]ops.Finding, error) {
			s, err := open()
			if err != nil {
				return nil, err
			}
			defer s.Close(ctx) //nolint:errcheck // nothing was sent
			topics, err := s.Describe(ctx)
			report := awsreport.New(d, "topic", "sns:GetTopicAttributes", err)
			for _, t := range topics {
				report.Describe(t.Name, t.FIFO, t.Denied)
				if t.NoSubscriptions {
					report.Add("destination-unsubscribed", "", "SNS reports no confirmed subscription of topic "+t.Name+"; without one, no subscriber receives its events",
						"subscribe a consumer before the relay sends events")
				}
			}
			return report.Findings, nil
		},
	}
}
