package cli

import (
	"html"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// post submits a form to a console, and returns the next page.
func post(t *testing.T, address string, form url.Values) string {
	t.Helper()
	response, err := owner.PostForm(address, form)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("POST %s %v: %s %v %s", address, form, response.Status, err, problemPattern.Find(page))
	}
	return string(page)
}

var (
	problemPattern = regexp.MustCompile(`banner bad" role="alert".*`)
	linkPattern    = regexp.MustCompile(`<a [^>]*href="(/[^"]*)"`)
	commandPattern = regexp.MustCompile(`data-command="([^"]*)"`)
	previewPattern = regexp.MustCompile(`(?s)action="(/operations/preview[^"]*)">\s*<input type="hidden" name="where" value="([^"]*row:(\S+)[^"]*)">\s*<button name="verb" value="(\w+)"`)
	wordPattern    = regexp.MustCompile(`(?:[^\s'\\]|'[^']*'|\\.)+`)
	quotePattern   = regexp.MustCompile(`'([^']*)'|\\(.)`)
)

// printedCommand is a command on a page of the console.
type printedCommand struct {
	args []string // without the program's name
	page *url.URL
	row  string // the row that the page concerns, if any
}

// name returns the subcommand, with the flags that change its meaning.
func (c printedCommand) name() string {
	name := c.args[0]
	if slices.Contains([]string{"ops", "cleanup", "audit", "schema", "migrate"}, name) {
		name += " " + c.args[1]
	}
	for _, flag := range []string{"--waiting", "--schedule", "--batch", "--test-publish"} {
		if slices.ContainsFunc(c.args, func(arg string) bool { return strings.HasPrefix(arg, flag) }) {
			name += " " + flag
		}
	}
	return name
}

// shape omits the values of the arguments.
func (c printedCommand) shape() string {
	shape := c.name()
	for _, arg := range c.args {
		if flag, _, _ := strings.Cut(arg, "="); strings.HasPrefix(flag, "--") {
			shape += " " + flag
		}
	}
	return shape
}

// subject returns the row, destination, table or operation of a confirmation page.
func (c printedCommand) subject() string { return c.page.Query().Get("subject") }

func printedOn(page string, address *url.URL, row string) (commands []printedCommand) {
	for _, m := range commandPattern.FindAllStringSubmatch(page, -1) {
		c := printedCommand{page: address, row: row}
		for _, word := range wordPattern.FindAllString(html.UnescapeString(m[1]), -1)[1:] {
			c.args = append(c.args, quotePattern.ReplaceAllString(word, "$1$2"))
		}
		commands = append(commands, c)
	}
	return commands
}

// visits keeps a crawl from reading pages that add nothing to the earlier ones.
type visits map[string]int

// isNew accepts each row, and each subject of an action. Any other page must have a parameter that none with its path had.
func (seen visits) isNew(u *url.URL) (isNew bool) {
	query := u.Query()
	page := u.Path + " " + query.Get("id") + query.Get("subject")
	for _, name := range append(slices.Collect(maps.Keys(query)), "") {
		seen[page+" "+name]++
		isNew = isNew || seen[page+" "+name] == 1
	}
	return isNew
}

// crawl returns the commands on all pages that can be reached through the accepted links, and on the
// previews that those pages offer for single rows.
func crawl(t *testing.T, console, start string, accepts func(*url.URL) bool) (commands []printedCommand) {
	t.Helper()
	statusOf(t, owner, http.MethodPost, console+"/actions/note", "") // any attempt at a change clears the cached results
	seen := visits{}
	for queue := []string{start}; len(queue) > 0; queue = queue[1:] {
		address, err := url.Parse(queue[0])
		if err != nil {
			t.Fatal(err)
		}
		if !seen.isNew(address) {
			continue
		}
		status, page := get(t, console+queue[0])
		if status != http.StatusOK {
			t.Errorf("%s: status %d: %s", address, status, problemPattern.FindString(page))
		}
		var row string
		if address.Path == "/confirm/retry" || address.Path == "/confirm/skip" {
			row = address.Query().Get("subject")
		}
		commands = append(commands, printedOn(page, address, row)...)
		for _, m := range previewPattern.FindAllStringSubmatch(page, -1) {
			if seen[m[4]]++; seen[m[4]] > 2 { // one of them concerns a row that no other command changes
				continue
			}
			preview := post(t, console+html.UnescapeString(m[1]), url.Values{"where": {html.UnescapeString(m[2])}, "verb": {m[4]}})
			commands = append(commands, printedOn(preview, address, m[3])...)
		}
		for _, m := range linkPattern.FindAllStringSubmatch(page, -1) {
			if link, err := url.Parse(html.UnescapeString(m[1])); err == nil && accepts(link) {
				queue = append(queue, link.String())
			}
		}
	}
	return commands
}
