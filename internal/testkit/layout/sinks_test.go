package layout

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// productSources returns the Go files of the product, without tests, by path.
func productSources(t *testing.T) map[string]string {
	t.Helper()
	return files(t, func(name string) bool {
		return strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") && !strings.Contains(name, "testdata") && isProduct(path.Dir(name))
	})
}

// A sink is its package, a file and a field in internal/app/config, and a package under service.
// These sinks have no features elsewhere in the program, so nothing else names them.
func TestSinksStayInTheirFiles(t *testing.T) {
	t.Parallel()
	block := regexp.MustCompile(`\.(Redis|NATS|RabbitMQ)\b`)
	allowed := regexp.MustCompile(`^internal/app/config/sink_(redis|nats|rabbitmq)\.go$`)
	for name, text := range productSources(t) {
		if found := block.FindString(text); found != "" && strings.HasPrefix(name, "internal/") && !allowed.MatchString(name) {
			t.Errorf("%s names the block %s; use Destination.Sink, or move the code to that sink's files", name, found[1:])
		}
	}
}
