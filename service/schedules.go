package service

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/taskkit/recurrence"
	"github.com/outrider-dev/outrider/task"
)

// addSchedules adds the schedules of Config.Tasks to a worker.
func (c Config) addSchedules(w *config.Worker) error {
	for _, name := range slices.Sorted(maps.Keys(c.Tasks)) {
		s := c.Tasks[name].Schedule
		if s == (task.Schedule{}) {
			continue
		}
		if name == AnyTask {
			return errors.New("Config.Tasks[AnyTask] cannot have a Schedule, which needs a task type")
		}
		if _, err := recurrence.Rule(s).Parse(); err != nil {
			return fmt.Errorf("Config.Tasks[%q].Schedule: %w", name, err)
		}
		w.Schedules = append(w.Schedules, config.Schedule{Type: name, Cron: s.Cron, Zone: s.Zone, Every: s.Every})
	}
	return nil
}
