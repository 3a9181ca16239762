package config

import (
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/route"
)

// AddWorker adds a worker for all task types to the result of Adhoc. secret signs its requests, and can be empty.
func (c *Config) AddWorker(taskURL, secret string) error {
	const hint = "use the URL of the application's task endpoint, such as http://127.0.0.1:8080/tasks"
	url, err := route.ParseTemplate(taskURL)
	if err != nil {
		return outrider.WithHint(err, hint)
	}
	w := defaults[Worker]()
	w.Name, w.URL, w.HTTP.Allow = "tasks", url, networksOf(literals(url))
	if secret != "" {
		w.HTTP.Secrets = []Secret{NewSecret(secret)}
		c.secrets = append(c.secrets, w.HTTP.Secrets...)
	}
	c.Workers = []Worker{w}
	if RedactDSN(taskURL) != taskURL {
		return outrider.WithHint(fmt.Errorf("the task URL %s contains credentials", RedactDSN(taskURL)), "remove them; set WEBHOOK_SECRET to sign the requests")
	}
	for _, p := range c.check(nil) {
		return outrider.WithHint(fmt.Errorf("%s: %s", p.Path, c.Redact(p.Message)), hint)
	}
	return nil
}
