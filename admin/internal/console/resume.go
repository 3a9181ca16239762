package console

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/outrider-dev/outrider/admin/internal/web"
)

// notStarted is the parameter of a page to which the user returns after a form was refused for lack of a session.
// Its value is formLost if that page lacks what the user had entered.
const notStarted, formLost = "not-started", "lost"

// Resume implements web.Pages. Every form that starts a change is also available with GET, and takes
// the same parameters. Any other form returns to the page that has it.
func (*console) Resume(r *http.Request) string {
	path, params, form := "/", url.Values{}, formLost
	name, isAction := strings.CutPrefix(r.URL.Path, "/actions/")
	switch referrer, err := url.Parse(r.Referer()); {
	case isAction && r.ParseForm() == nil:
		path, params, form = "/confirm/"+name, r.Form, "kept"
	case r.URL.Path == "/operations" && r.ParseForm() == nil:
		path, params, form = previewPath, r.Form, "kept"
	case err == nil && referrer.Path != "":
		path, params = strings.TrimPrefix(referrer.EscapedPath(), web.CallerOf(r.Context()).Prefix), referrer.Query()
	}
	params.Del("done")
	params.Del("changed")
	params.Set(notStarted, form)
	if address := path + "?" + params.Encode(); len(address) <= web.MaxNext {
		return address
	}
	return "/?" + notStarted + "=" + formLost
}

// NotStarted reports whether the page must say that an action was refused because the session had ended.
func (v *view) NotStarted() bool {
	if form, ok := v.Data.(web.LoginForm); ok {
		next, err := url.Parse(form.Next)
		return err == nil && next.Query().Has(notStarted)
	}
	return v.Params.Has(notStarted)
}

// FormLost reports whether that page lacks what the user had entered.
func (v *view) FormLost() bool { return v.Param(notStarted) == formLost }
