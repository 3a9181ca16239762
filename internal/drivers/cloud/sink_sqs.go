package cloud

import (
	"context"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/internal/drivers/awslogin"
	"github.com/outrider-dev/outrider/internal/sinkkit/awsbatch"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sqssink"
)

func sqsDriver(c *config.SQS, d config.Destination) drivers.CloudSink {
	open := func() (*sqssink.Sink, error) {
		return sqssink.New(sqssink.Config{
			Region: c.Region, Account: c.Account, Endpoint: c.Endpoint, Credentials: awslogin.For(c.AWS, c.Region),
			Queues: d.Rules(), Destination: d.Name, Attributes: c.Attributes, FairQueues: c.FairQueues,
			Timeout: c.Timeout, MaxInFlight: c.MaxInFlight, TLS: drivers.TLS(c.TLS),
		})
	}
	return drivers.CloudSink{
		Open: func() (sink.Sink, error) { return open() }, MaxBytes: awsbatch.MaxMessageBytes, CheckInBackground: true,
		Diagnose: func(ctx context.Context) ([]ops.Finding, error) {
			s, err := open()
			if err != nil {
				return nil, err
			}
			defer s.Close(ctx) //nolint:errcheck // nothing was sent
			queues, err := s.Describe(ctx)
			report := newAWSReport(d, "queue", "sqs:GetQueueAttributes", err)
			for _, q := range queues {
				report.describe(q.Name, q.FIFO, q.Denied)
			}
			return report.findings, nil
		},
	}
}
