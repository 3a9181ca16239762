package sqssink

import (
	"context"
	"net"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/outrider-dev/outrider/internal/testkit/awstest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func driver(fits int) awstest.Driver {
	return awstest.Driver{Fits: fits, Decode: Decode,
		Open: func(t *testing.T, endpoint string, queues route.Rules, dial func(context.Context, string, string) (net.Conn, error)) sink.Sink {
			s, err := New(Config{Region: awstest.Region, Endpoint: endpoint, Credentials: awstest.Credentials(), Queues: queues, Timeout: time.Minute, dial: dial})
			if err != nil {
				t.Fatal(err)
			}
			return s
		}}
}

// The suites do not run in parallel, because they look for leaked goroutines.

func TestSuiteOnMock(t *testing.T) { sinktest.Run(t, driver(760<<10).OnMock("")) }

// ElasticMQ has the former limit of 256 KiB. Its standard queues keep no order, so the mock tests those.
func TestSuiteOnElasticMQ(t *testing.T) {
	sinktest.Run(t, driver(180<<10).OnEmulator(testdb.SQS(t), func(e *awstest.Emulator, name string) { e.CreateQueue(name) }))
}
