package embedded

import (
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
)

// LoadMapping reads a file for embedded mode without the application. Its first source gets the address dsn.
// The result is only for reading that source's table, because only the application can complete the workers and
// destinations. The table holds tasks if tasks is set, or if it has no payload.
func LoadMapping(file, dsn string, tasks bool) (*config.Config, error) {
	text, err := config.Read(file)
	if err != nil {
		return nil, err
	}
	draft, err := config.NewDraft(file, text)
	if err != nil {
		return nil, err
	}
	c := &configurer{Settings: Settings{DSN: dsn}, draft: draft, login: new(login)}
	if err := c.source(); err != nil {
		return nil, err
	}
	draft.Remove("workers", "destinations")
	for _, source := range draft.Items("sources") { // each must have a use
		name := source.Text("name")
		if isAdopted(source) && (tasks || !source.Map("table").Has("payload")) {
			worker := draft.Item("workers", name)
			worker.Set("source", name)
			worker.Set("url", "https://application.invalid")
		} else {
			destination := draft.Item("destinations", name)
			destination.Set("source", name)
			destination.Map("log")
		}
	}
	parsed, err := alldrivers.Link(draft.Parse())
	if err == nil {
		parsed.Destinations = nil
	}
	return parsed, err
}
