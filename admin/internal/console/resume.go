package console

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/outrider-dev/outrider/admin/internal/web"
)

// notStarted is the parameter of a page to which the user returns after a form was refused for lack of a session.
const notStarted = "not-started"

// Resume implements web.Pages. Every form that starts a change is also available with GET, and takes
// the same parameters. Any other form returns to the page that has it.
func (*console) Resume(r *http.Request) string {
	path, params := "/", url.Values{}
	name, isAction := strings.CutPrefix(r.URL.Path, "/actions/")
	switch referrer, err := url.Parse(r.Referer()); {
	case isAction && r.ParseForm() == nil:
		path, params = "/confirm/"+name, r.Form
	case r.URL.Path == "/operations" && r.ParseForm() == nil:
		path, params = previewPath, r.Form
	case err == nil && referrer.Path != "":
		path, params = strings.TrimPrefix(referrer.EscapedPath(), web.CallerOf(r.Context()).Prefix), referrer.Query()
	}
	params.Del("done")
	params.Del("changed")
	params.Set(notStarted, "1")
	if address := path + "?" + params.Encode(); len(address) <= web.MaxNext {
		return address
	}
	return "/?" + notStarted + "=1"
}

// NotStarted reports whether the page must say that an action was refused because the session had ended.
func (v *view) NotStarted() bool {
	if form, ok := v.Data.(web.LoginForm); ok {
		next, err := url.Parse(form.Next)
		return err == nil && next.Query().Has(notStarted)
	}
	return v.Params.Has(notStarted)
}
