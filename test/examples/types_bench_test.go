package examples

import (
	"fmt"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// BenchmarkEmbeddedTypes compares an application whose tasks have 20 types with one whose tasks have one.
func BenchmarkEmbeddedTypes(b *testing.B) {
	c := peerCase{workload: workload{slots: 24, tasks: 12_000}}
	script := func(p project, interpreter string) func(*testing.B, int) *deployment {
		return func(b *testing.B, types int) *deployment {
			d := p.deployOn(b, testdb.Postgres)
			d.env = append(d.env, fmt.Sprint("TYPES=", types))
			return c.start(d, outriderQueue, interpreter, "bench_outrider"+p.extension).d
		}
	}
	var built sync.Once // a second build would replace the jar of the running application
	spring := func(b *testing.B, types int) *deployment { return c.startSpring(b, types, &built) }
	for name, start := range map[string]func(*testing.B, int) *deployment{
		"Python": script(fastAPI, ".venv/bin/python"), "Node": script(express, "node"), "Spring": spring,
	} {
		b.Run(name, func(b *testing.B) {
			types := map[string]int{"many": 20, "one": 1}
			sides := map[string]*deployment{"many": start(b, types["many"]), "one": start(b, types["one"])}
			compareSides(b, "tasks/s", [2]string{"many", "one"}, func(side string) float64 {
				queue := outriderQueue
				queue.rows = fmt.Sprintf("(task_type, payload) select concat('Job', nullif(generate_series %% %d, 0)), '{}'", types[side])
				return queue.drain(sides[side], c.tasks)
			})
		})
	}
}

// startSpring runs the application of BenchmarkDBScheduler, with one type or with 20.
func (c peerCase) startSpring(b *testing.B, types int, built *sync.Once) *deployment {
	b.Helper()
	copySchedulerProject(b)
	d := deploySpring(b, "scheduler", testdb.Postgres)
	built.Do(func() { d.output("mvn", "--batch-mode", "--quiet", "checkstyle:check", "package") })
	d.exec(schedulerTable)
	profile := "default"
	if types > 1 {
		profile = "types"
	}
	b.Cleanup(d.startApplication("java", "-jar", d.jar, "--server.port=${PORT}", "--outrider.migrations.enabled=true", "--handler-millis=0",
		fmt.Sprint("--outrider.worker.concurrency=", c.slots), "--spring.profiles.active="+profile).kill)
	return d
}
