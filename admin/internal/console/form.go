package console

import (
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/admin/internal/web"
)

func badRequest(detail, hint string) error {
	return web.NewProblem(http.StatusBadRequest, detail, hint)
}

// readForm adds the form to Params. An uploaded file becomes the parameter "file".
func (v *view) readForm(r *http.Request) error {
	err := r.ParseForm()
	if err == nil && strings.HasPrefix(r.Header.Get("Content-Type"), "multipart/") {
		err = readUpload(r)
	}
	if err != nil && !errors.As(err, new(*http.MaxBytesError)) {
		return badRequest("the form is malformed: "+err.Error(), "reload the page and submit it again")
	}
	v.Params = r.Form
	return err
}

func readUpload(r *http.Request) error {
	if err := r.ParseMultipartForm(web.MaxUpload); err != nil || len(r.MultipartForm.File["file"]) == 0 {
		return err
	}
	file, _, err := r.FormFile("file")
	if err != nil {
		return err
	}
	content, err := io.ReadAll(file)
	r.Form.Set("file", string(content))
	return errors.Join(err, file.Close())
}

// number returns a numeric parameter, or 0 if it is empty.
func (v *view) number(name string) (float64, error) {
	text := v.Param(name)
	if text == "" {
		return 0, nil
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(n) || math.Abs(n) > math.MaxInt32 {
		return 0, badRequest(fmt.Sprintf("%s is %q; expected a number", name, clip(text)), "leave it empty for the default")
	}
	return n, nil
}
