package cloud

import (
	"context"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/internal/drivers/awslogin"
	"github.com/outrider-dev/outrider/internal/sinkkit/awsbatch"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/snssink"
)

func snsDriver(c *config.SNS, d config.Destination) drivers.CloudSink {
	open := func() (*snssink.Sink, error) {
		return snssink.New(snssink.Config{
			Region: c.Region, Account: c.Account, Endpoint: c.Endpoint, Credentials: awslogin.For(c.AWS, c.Region),
			Topics: d.Rules(), Destination: d.Name, Attributes: c.Attributes, FairQueues: c.FairQueues,
			Timeout: c.Timeout, MaxInFlight: c.MaxInFlight, TLS: drivers.TLS(c.TLS),
		})
	}
	return drivers.CloudSink{
		Open: func() (sink.Sink, error) { return open() }, MaxBytes: awsbatch.DefaultTopicBytes, CheckInBackground: true,
		Diagnose: func(ctx context.Context) ([]ops.Finding, error) {
			s, err := open()
			if err != nil {
				return nil, err
			}
			defer s.Close(ctx) //nolint:errcheck // nothing was sent
			topics, err := s.Describe(ctx)
			report := newAWSReport(d, "topic", "sns:GetTopicAttributes", err)
			for _, t := range topics {
				report.describe(t.Name, t.FIFO, t.Denied)
				if t.NoSubscriptions {
					report.add("destination-unsubscribed", "", "SNS reports no confirmed subscription of topic "+t.Name+"; without one, no subscriber receives its events",
						"subscribe a consumer before the relay sends events")
				}
			}
			return report.findings, nil
		},
	}
}
