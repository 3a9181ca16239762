// Command goworker runs the tasks of BenchmarkPeers with a Go handler. It is the baseline for the clients.
package main

import (
	"context"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/task"
)

// job is decoded for each task, because the clients decode their payloads too.
type job struct {
	Text string `json:"text"`
}

func main() {
	handlerTime := time.Duration(number("HANDLER_MILLIS")) * time.Millisecond
	handle := func(context.Context, *task.Of[job]) error {
		time.Sleep(handlerTime)
		return nil
	}
	svc, err := service.New(context.Background(), service.Config{
		Database: os.Getenv("DATABASE_URL"),
		Tasks:    task.Types(task.Define[job]("Job").Handle(handle)),
		Worker:   service.Worker{Concurrency: number("SLOTS"), Prefetch: number("PREFETCH")},
	})
	check(err)
	check(os.WriteFile(os.Args[1], nil, 0o600))
	check(svc.Run(context.Background()))
}

func number(variable string) int {
	n, err := strconv.Atoi(os.Getenv(variable))
	check(err)
	return n
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
