// Package console renders the HTML pages.
package console

import (
	"net/http"

	"github.com/outrider-dev/outrider/admin/internal/web"
)

// New returns the pages of a site.
func New(*web.Site) web.Pages { return pages{} }

type pages struct{}

func (pages) Routes() []web.Route { return nil }

func (pages) Login(w http.ResponseWriter, _ *http.Request, form web.LoginForm) {
	if form.Problem != nil {
		form.Problem.Write(w)
	}
}

func (pages) Error(w http.ResponseWriter, _ *http.Request, p *web.Problem) { p.Write(w) }
