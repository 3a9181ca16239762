package examples

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// BenchmarkModulith compares listeners with Spring Modulith's JDBC registry in one application.
// Both sides have the same publishers, the same connection pool, and eight threads for each listener, or as many as the variable THREADS has.
func BenchmarkModulith(b *testing.B) {
	const events, publishers = 8000, 16
	threadsPerListener, err := strconv.Atoi(cmp.Or(os.Getenv("THREADS"), "8"))
	if err != nil {
		b.Fatalf("THREADS: %v", err)
	}
	if err := os.CopyFS(filepath.Join(installSpring(b), "modulith"), os.DirFS("testdata/modulith")); err != nil {
		b.Fatal(err)
	}
	for _, listeners := range []int{1, 3} {
		b.Run(fmt.Sprint("Listeners", listeners), func(b *testing.B) {
			d, threads := deploySpring(b, "modulith", testdb.Postgres), listeners*threadsPerListener
			d.output("mvn", "--batch-mode", "--quiet", "checkstyle:check", "package")
			args := []string{
				"-jar", d.jar, "--server.port=${PORT}", fmt.Sprint("--spring.profiles.active=listeners", listeners),
				fmt.Sprint("--spring.task.execution.pool.core-size=", threads), fmt.Sprint("--spring.datasource.hikari.maximum-pool-size=", publishers+threads),
			}
			for _, name := range []string{"first", "second", "third"}[:listeners] {
				args = append(args, fmt.Sprintf("--outrider.destinations.%s.listener.concurrency=%d", name, threadsPerListener))
			}
			defer d.startApplication("java", args...).kill()
			rate := func(side string) (eventsPerSecond float64) {
				response, err := http.Get(fmt.Sprintf("http://%s/rate?side=%s&events=%d&publishers=%d&listeners=%d", d.address, side, events, publishers, listeners))
				d.must(err)
				defer response.Body.Close()
				d.must(json.NewDecoder(response.Body).Decode(&eventsPerSecond))
				d.measureUntil("the publications are complete", func() bool { return d.count("event_publication where completion_date is null") == 0 })
				d.exec("truncate event_publication")
				return eventsPerSecond
			}
			compareSides(b, "events/s", [2]string{"outrider", "modulith"}, rate)
		})
	}
}
