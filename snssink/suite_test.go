package snssink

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
	"github.com/outrider-dev/outrider/sqssink"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func driver() awstest.Driver {
	return awstest.Driver{Fits: 180 << 10, Decode: sqssink.Decode,
		Open: func(t *testing.T, endpoint string, topics route.Rules, dial func(context.Context, string, string) (net.Conn, error)) sink.Sink {
			s, err := New(Config{Region: awstest.Region, Account: awstest.Account, Endpoint: endpoint, Credentials: awstest.Credentials(),
				Topics: topics, Timeout: time.Minute, dial: dial})
			if err != nil {
				t.Fatal(err)
			}
			return s
		}}
}

// The suites do not run in parallel, because they look for leaked goroutines.

func TestSuiteOnMock(t *testing.T) { sinktest.Run(t, driver().OnMock(".fifo")) }

func TestSuiteOnMoto(t *testing.T) {
	sinktest.Run(t, driver().OnEmulator(testdb.SNS(t), func(e *awstest.Emulator, name string) { e.CreateTopic(name, "") }))
}
