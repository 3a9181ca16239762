package console

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"html/template"
	"io/fs"
	"log/slog"
	"net/http"
	"path"
	"strings"
	"time"
)

//go:embed assets templates
var files embed.FS

// renderer serves the embedded templates and assets.
type renderer struct {
	templates map[string]*template.Template
	assets    map[string]asset
	log       *slog.Logger
}

type asset struct {
	content []byte
	version string
}

func newRenderer(log *slog.Logger) *renderer {
	r := &renderer{templates: map[string]*template.Template{}, assets: map[string]asset{}, log: log}
	for name, content := range embedded("assets/*") {
		r.assets[name] = asset{content, fmt.Sprintf("%.6x", sha256.Sum256(content))}
	}
	shared := template.New("").Funcs(formatters()).Funcs(template.FuncMap{
		"asset": func(name string) string { return "/assets/" + name + "?v=" + r.assets[name].version },
	})
	template.Must(shared.ParseFS(files, "templates/*.html"))
	for name, content := range embedded("templates/pages/*") {
		r.templates[strings.TrimSuffix(name, ".html")] = template.Must(template.Must(shared.Clone()).New(name).Parse(string(content)))
	}
	return r
}

// embedded returns files by base name. Reading an embedded file cannot fail.
func embedded(pattern string) map[string][]byte {
	contents := map[string][]byte{}
	names, _ := fs.Glob(files, pattern)
	for _, name := range names {
		contents[path.Base(name)], _ = files.ReadFile(name)
	}
	return contents
}

func (r *renderer) render(v *view) ([]byte, error) {
	var html bytes.Buffer
	err := r.templates[v.template].ExecuteTemplate(&html, "layout.html", v)
	if err != nil {
		r.log.Error("cannot render a console page", "page", v.template, "error", err)
	}
	return bytes.ToValidUTF8(html.Bytes(), []byte("\ufffd")), err
}

func (r *renderer) write(w http.ResponseWriter, v *view) {
	html, err := r.render(v)
	if err != nil {
		http.Error(w, "cannot render the page; see the server's log", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	if v.Problem != nil {
		w.WriteHeader(v.Problem.Status)
	}
	_, _ = w.Write(html) // the client has disconnected
}

func (r *renderer) serveAsset(w http.ResponseWriter, req *http.Request) {
	name := req.PathValue("name")
	a, ok := r.assets[name]
	if !ok {
		http.NotFound(w, req)
		return
	}
	if req.URL.Query().Get("v") == a.version {
		w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	http.ServeContent(w, req, name, time.Time{}, bytes.NewReader(a.content))
}
