// Package sqs adds Amazon SQS destinations to package service. It includes the driver of package aws.
//
//	service.Config{Drivers: []service.Driver{sqs.Driver{}}, ...}
package sqs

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
	"github.com/outrider-dev/outrider/sqssink"
)

// Driver is the service.Driver for Amazon SQS.
type Driver struct{}

// AddTo implements service.Driver.
func (Driver) AddTo(s *driverkit.Set) {
	aws.Driver{}.AddTo(s)
	s.Sinks["sqs"] = newSink
}

func newSink(d config.Destination, _ *slog.Logger) driverkit.Sink {
	c := d.SQS
	open := func() (*sqssink.Sink, error) {
		return sqssink.New(sqssink.Config{
			Region: c.Region, Account: c.Account, Endpoint: c.Endpoint, Credentials: awslogin.For(c.AWS, c.Region),
			Queues: d.Rules(), Destination: d.Name, Attributes: c.Attributes, FairQueues: c.FairQueues,
			Timeout: c.Timeout, MaxInFlight: c.MaxInFlight, TLS: driverkit.TLS(c.TLS),
		})
	}
	return driverkit.Sink{
		Open: func() (sink.Sink, error) { return open() }, MaxBytes: awsbatch.MaxMessageBytes, CheckInBackground: true,
		Diagnose: func(ctx context.Context) ([]ops.Finding, error) {
			s, err := open()
			if err != nil {
				return nil, err
			}
			defer s.Close(ctx) //nolint:errcheck // nothing was sent
			queues, err := s.Describe(ctx)
			report := awsreport.New(d, "queue", "sqs:GetQueueAttributes", err)
			for _, q := range queues {
				report.Describe(q.Name, q.FIFO, q.Denied)
			}
			return report.Findings, nil
		},
	}
}
