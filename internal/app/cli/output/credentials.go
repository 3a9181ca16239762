package output

import (
	"os"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/redact"
)

// connectionString matches URLs, keyword DSNs with a password, and the MySQL driver's DSNs.
var connectionString = regexp.MustCompile(`(?i)://|password\s*=|@(tcp|unix)\(`)

// RedactArguments returns a function that masks the credentials in the arguments. It is
// used until a configuration is loaded, since errors quote a misplaced argument.
func RedactArguments(args []string) func(string) string {
	var urls, webhooks []string
	previous := ""
	for _, arg := range append([]string{os.Getenv("OUTRIDER_CONFIG")}, args...) {
		flag := previous
		previous = arg
		if name, value, ok := strings.Cut(arg, "="); ok && strings.HasPrefix(arg, "--") {
			flag, arg = name, value
		}
		if connectionString.MatchString(arg) {
			urls = append(urls, arg)
		}
		if (flag == "--to" || flag == "--task-url") && strings.Contains(arg, "://") {
			webhooks = append(webhooks, arg)
		}
	}
	credentials, paths := redact.Replacer(urls...), redact.WebhookReplacer(webhooks...)
	return func(s string) string { return credentials.Replace(paths.Replace(s)) }
}
