// Package cloud adds everything that requires the SDK of AWS or Google Cloud to package service.
// It combines the drivers of packages aws, sqs, sns and pubsub.
//
//	service.Config{Drivers: []service.Driver{cloud.Driver{}}, ...}
package cloud

import (
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/service/aws"
	"github.com/outrider-dev/outrider/service/pubsub"
	"github.com/outrider-dev/outrider/service/sns"
	"github.com/outrider-dev/outrider/service/sqs"
)

// Driver is the service.Driver for AWS and Google Cloud.
type Driver struct{}

// AddTo implements service.Driver.
func (Driver) AddTo(s *driverkit.Set) {
	aws.Driver{}.AddTo(s)
	sqs.Driver{}.AddTo(s)
	sns.Driver{}.AddTo(s)
	pubsub.Driver{}.AddTo(s)
}
