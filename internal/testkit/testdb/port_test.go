package testdb

import (
	"fmt"
	"net"
	osexec "os/exec"
	"sync"
	"testing"
)

func TestAssignedPortIsFreeWhileProcessesStart(t *testing.T) {
	var starting sync.WaitGroup
	t.Cleanup(starting.Wait)
	starting.Go(func() {
		for t.Context().Err() == nil {
			_ = osexec.CommandContext(t.Context(), "true").Run()
		}
	})
	for range 200 {
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", AssignedPort(t)))
		if err != nil {
			t.Fatal(err)
		}
		_ = l.Close()
	}
}
