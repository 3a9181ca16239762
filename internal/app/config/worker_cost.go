package config

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/taskkit/taskcost"
	"github.com/outrider-dev/outrider/store"
)

// WorkerCost limits a quantity of which each task uses a different amount.
type WorkerCost struct {
	// Amount that the worker's tasks can use, such as `200000/m`. The unit is required.
	Rate CostRate `yaml:"rate" needed:"true"`

	// Amount that each start is charged. It must be positive, and at most one hour of `rate`.
	Estimate Amount `yaml:"estimate" needed:"true"`
}

// TypeCost overrides the worker's estimate for one type.
type TypeCost struct {
	// 0 exempts the type.
	Estimate Amount `yaml:"estimate" needed:"true"`
}

// CostRate is an amount in a period.
type CostRate Rate

// UnmarshalText parses the syntax of Rate. It requires the unit, because providers state an amount per minute or per day.
func (r *CostRate) UnmarshalText(text []byte) error {
	rate, err := parseRate(string(text))
	switch *r = CostRate(rate); {
	case err != nil:
		return err
	case !r.valid():
		return errCostRate
	case !bytes.ContainsRune(text, '/'):
		return fmt.Errorf("the unit is missing; write %[1]s/m for an amount per minute, or %[1]s/s for one per second", bytes.TrimSpace(text))
	}
	return nil
}

func (r CostRate) valid() bool { return r.PerSecond >= minRate && r.PerSecond <= taskcost.Max }

var errCostRate = errors.New("expected a rate from 1/d to 1e15/s, such as 200000/m")

// Amount is a cost in the provider's unit.
type Amount float64

// UnmarshalText parses a number. The checker tests its range, also for a Go program.
func (a *Amount) UnmarshalText(text []byte) error {
	if problem, meanings := adviseNumber(string(text)); problem != "" {
		return errors.New(problem + "; write " + strings.Join(meanings, " or "))
	}
	n, err := strconv.ParseFloat(string(text), 64)
	if err != nil {
		return errors.New("expected a number, such as 1500 or 0.25")
	}
	*a = Amount(n)
	return nil
}

// costs checks the cost of a worker and those of its types.
func (k *checker) costs(path string, w *Worker) {
	switch at := path + ".cost"; {
	case w.Cost == nil || !k.sound(at):
	case !w.Cost.Rate.valid():
		k.bad(at+".rate", "is %v; %v", w.Cost.Rate.PerSecond, errCostRate)
	case !(w.Cost.Estimate > 0):
		k.bad(at+".estimate", "is %v; expected a positive number", w.Cost.Estimate)
	default:
		k.estimate(at+".estimate", w.Cost.Estimate, w.Cost.Rate)
	}
	for i, t := range w.Types {
		switch at := fmt.Sprintf("%s.types[%d].cost", path, i); {
		case t.Cost == nil || !k.sound(at, path+".cost"):
		case w.Cost == nil:
			k.bad(at, "requires the worker's cost, such as cost: {rate: 200000/m, estimate: 1500}")
		case !(t.Cost.Estimate >= 0):
			k.bad(at+".estimate", "is %v; expected a positive number, or 0 to exempt the type", t.Cost.Estimate)
		case w.Cost.Rate.valid():
			k.estimate(at+".estimate", t.Cost.Estimate, w.Cost.Rate)
		}
	}
}

func (k *checker) estimate(path string, estimate Amount, rate CostRate) {
	const rounding = 1 + 1e-12
	if most := rate.PerSecond * store.MaxCostDebt.Seconds(); float64(estimate) > most*rounding {
		k.bad(path, "is %.12g; must not exceed %.12g, which the worker's cost.rate allows in one hour", estimate, most)
	}
}
