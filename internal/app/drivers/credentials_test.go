package drivers

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/kafkasink"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/natssink"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rabbitsink"
	"github.com/outrider-dev/outrider/redissink"
	"github.com/outrider-dev/outrider/route"
)

func errorOf[T any](_ T, err error) error { return err }

// Go programs, and the failure messages stored with events, get these errors without the
// command line's redaction.
func TestLibraryErrorsDoNotLeakCredentials(t *testing.T) {
	template := func(s string) route.Template {
		to, err := route.ParseTemplate(s)
		if err != nil {
			t.Fatal(err)
		}
		return to
	}
	webhook := func(url string) error {
		return errorOf(httpsink.New(httpsink.Config{URLs: route.Rules{{To: template(url)}}}))
	}
	const malformed = "://u:s3cr3t/s3cr3t@localhost:1/x"
	for name, err := range map[string]error{
		"pgstore":         errorOf(pgstore.Open(t.Context(), pgstore.Config{DSN: "postgres" + malformed})),
		"mystore":         errorOf(mystore.Open(t.Context(), mystore.Config{DSN: "mysql" + malformed})),
		"kafka URL":       errorOf(kafkasink.New(kafkasink.Config{Brokers: []string{"kafka" + malformed}})),
		"kafka login":     errorOf(kafkasink.New(kafkasink.Config{Brokers: []string{"u:s3cr3t@localhost"}})),
		"redis URL":       errorOf(redissink.New(redissink.Config{Addresses: []string{"redis" + malformed}})),
		"redis login":     errorOf(redissink.New(redissink.Config{Addresses: []string{"u:s3cr3t@localhost"}})),
		"nats":            errorOf(natssink.New(natssink.Config{URLs: []string{"nats" + malformed}})),
		"rabbitmq":        errorOf(rabbitsink.New(rabbitsink.Config{URLs: []string{"amqp" + malformed}})),
		"http malformed":  webhook("https" + malformed),
		"http token":      webhook("https://s3cr3t@localhost/?token=s3cr3t"),
		"http no scheme":  webhook("u:s3cr3t@localhost/"),
		"template syntax": errorOf(route.ParseTemplate("https://u:s3cr3t@localhost/{")),
		"missing field":   errorOf(template("https://localhost/{header.x}?token=s3cr3t").Expand(&outrider.Record{})),
		"empty field":     errorOf(template("https://localhost/{type}?token=s3cr3t").Expand(&outrider.Record{})),
	} {
		if err == nil || strings.Contains(err.Error()+outrider.Hint(err), "s3cr3t") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
