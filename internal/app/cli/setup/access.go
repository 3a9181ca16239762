package setup

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/daemon/private"
)

// Access is the command access.
type Access struct {
	Token  accessTokenCmd `cmd:"" help:"Generate a token and its configuration entry."`
	User   accessUserCmd  `cmd:"" help:"Read a password from standard input and print a configuration entry."`
	Link   accessLinkCmd  `cmd:"" help:"Print a link that signs in to each console that you run without configured credentials."`
	Whoami whoamiCmd      `cmd:"" help:"Show your name and permissions on a server."`
}

type principalFlags struct {
	Name     string `arg:"" help:"Name of the person or program, for the audit log."`
	Role     string `enum:"viewer,operator,approver,admin" default:"viewer" help:"One of viewer, operator, approver and admin."`
	Payloads bool   `help:"Permit viewing payloads."`
}

// Validate is called by the parser.
func (f *principalFlags) Validate() error {
	if !access.ValidName(f.Name) {
		return errors.New("expected a name of 1 to 200 bytes of printable text")
	}
	return nil
}

// CredentialView is the result of access token and access user.
type CredentialView struct {
	access.Principal
	Token string `json:"token,omitempty"`
	Hash  string `json:"hash"`
}

// print writes an entry of the named list in the admin block.
func (f *principalFlags) print(a *command.Invocation, list, token, hash string) (*output.Result, error) {
	view := CredentialView{access.Principal{Name: f.Name, Role: access.Role(f.Role), Payloads: f.Payloads}, token, hash}
	return a.Result(view, func(w io.Writer) {
		if token != "" {
			fmt.Fprintf(w, "token: %s\n\nStore the token now; it cannot be recovered from its hash. ", token)
		}
		fmt.Fprintf(w, "Add this to the configuration file:\n\nadmin:\n  %s:\n    - name: %q\n      role: %s\n      payloads: %t\n      hash: %q\n",
			list, strings.ReplaceAll(f.Name, "${", "$${"), f.Role, f.Payloads, hash)
	}, ""), nil
}

type accessTokenCmd struct{ principalFlags }

func (c *accessTokenCmd) Run(a *command.Invocation) (*output.Result, error) {
	token := access.NewToken()
	return c.print(a, "tokens", token, access.HashToken(token))
}

type accessUserCmd struct{ principalFlags }

func (c *accessUserCmd) Run(a *command.Invocation) (*output.Result, error) {
	password, err := readPassword(a)
	if err != nil {
		return nil, err
	}
	hash, err := access.HashPassword(password)
	if err != nil {
		return nil, command.AsUsage(err)
	}
	return c.print(a, "users", "", hash)
}

func readPassword(a *command.Invocation) (string, error) {
	if f, ok := a.In.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		fmt.Fprint(a.Err, "password: ")
		defer fmt.Fprintln(a.Err)
		password, err := term.ReadPassword(int(f.Fd()))
		return string(password), err
	}
	lines := bufio.NewScanner(io.LimitReader(a.In, 1024))
	lines.Scan()
	return strings.TrimPrefix(lines.Text(), "\uFEFF"), lines.Err()
}

// LinkView is one console in the result of access link.
type LinkView struct {
	URL   string `json:"url"`
	Link  string `json:"link"`
	Token string `json:"token"`
}

type accessLinkCmd struct{}

func (*accessLinkCmd) Run(a *command.Invocation) (*output.Result, error) {
	var consoles []LinkView
	for _, c := range private.Consoles(a.Ctx) {
		consoles = append(consoles, LinkView{URL: c.URL, Link: c.Link(), Token: c.SignInToken})
	}
	if len(consoles) == 0 {
		return nil, outrider.WithHint(errors.New("no process of this user serves a console with a generated token"),
			"run this command on the host of the process and as its user, or configure a token; see docs/guides/access.md")
	}
	return a.Result(map[string][]LinkView{"consoles": consoles}, func(w io.Writer) {
		for _, c := range consoles {
			fmt.Fprintln(w, c.Link)
		}
	}, ""), nil
}

type whoamiCmd struct{ selection.ServerFlags }

func (c *whoamiCmd) Run(t *selection.Table) (*output.Result, error) {
	info, err := t.Info()
	if err != nil {
		return nil, err
	}
	return t.Result(info, func(w io.Writer) {
		p := info.Principal
		output.Table(w, []string{"name", output.Line(p.Name, 200)}, []string{"role", output.Line(string(p.Role), 20)},
			[]string{"payloads", fmt.Sprint(p.Payloads)}, []string{"sources", output.Line(strings.Join(info.Sources, ", "), 1000)})
	}, ""), nil
}
