package cli

import (
	"cmp"
	"fmt"
	"os"
	"os/user"
	"strings"

	"github.com/outrider-dev/outrider/ops"
)

// actor identifies the user in the audit log. The name is not authenticated, so the
// origin always includes the operating system account.
func (*app) actor() ops.Actor {
	account := fmt.Sprint("uid ", os.Getuid())
	if u, err := user.Current(); err == nil {
		account = u.Username
	}
	host, _ := os.Hostname() // empty if it is unknown
	return ops.Actor{
		Name:   cmp.Or(strings.TrimSpace(os.Getenv("OUTRIDER_ACTOR")), os.Getenv("SUDO_USER"), account),
		Origin: "cli " + account + "@" + host,
	}
}
