package embedded

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/outrider-dev/outrider/internal/app/config/dburl"
)

// certificateFiles keeps PEM files in a directory that only this user can read, because the drivers need files.
type certificateFiles struct {
	parent, dir string
	// onlyNames returns relative names and writes nothing. names lists them.
	onlyNames bool
	names     []string
}

// write stores the files whose names begin with prefix. It replaces each atomically, because new connections read them.
func (f *certificateFiles) write(prefix string, c Certificates) (files dburl.TLSFiles, err error) {
	store := func(name, pem string) string {
		if name = prefix + name; pem == "" || err != nil {
			return ""
		}
		if f.names = append(f.names, name); f.onlyNames {
			return name
		}
		if f.dir == "" {
			f.dir, err = os.MkdirTemp(f.parent, "tls-")
		}
		path := filepath.Join(f.dir, name)
		if err == nil {
			err = os.WriteFile(path+".new", []byte(pem), 0o600)
		}
		if err == nil {
			err = os.Rename(path+".new", path)
		}
		return path
	}
	files = dburl.TLSFiles{CA: store("-ca.pem", c.CA), Cert: store("-cert.pem", c.Cert), Key: store("-key.pem", c.Key)}
	if err != nil {
		err = errors.Join(errors.New("cannot store the TLS certificates; set outrider.embedded.directory to a writable directory"), err)
	}
	return files, err
}

func (f *certificateFiles) remove() error { return os.RemoveAll(f.dir) }
