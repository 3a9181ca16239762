package channel

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/sink"
)

func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, lines := connect(t)
		go c.Watch(t.Context(), time.Minute)
		<-lines
		time.Sleep(59 * time.Second)
		reply(t, c, 1, taskcall.Done)
		<-lines
		giveUpAt := time.Now().Add(time.Minute)
		if time.Sleep(50 * time.Second); !c.Responds() {
			t.Fatal("the child has given up too early")
		}

		listener := c.Listener(ListenerConfig{Concurrency: 1, Timeout: 5 * time.Minute, MaxAttempts: func(sink.Message) int { return 0 }})
		result := make(chan sink.Result)
		go func() {
			result <- publish(t, listener, sink.Message{Record: &outrider.Record{Event: outrider.Event{Payload: []byte("\n")}}})
		}()
		if line := <-lines; !strings.Contains(line, fmt.Sprintf(`"deadline":%d,`, giveUpAt.UnixMilli())) {
			t.Errorf("the event can start after another instance has taken its key: %s", line)
		}

		if time.Sleep(11 * time.Second); c.Responds() || c.Tasks(taskcall.Config{}).Probe(t.Context()) == nil {
			t.Error("the child has not given up")
		}
		reply(t, c, 3, taskcall.Unstarted)
		if r := <-result; r.Status != sink.NotSent {
			t.Errorf("got %+v", r)
		}
		reply(t, c, 4, taskcall.Done)
		if synctest.Wait(); !c.Responds() {
			t.Error("the child has not resumed")
		}
	})
}
