package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path"
	"slices"
	"sync"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon/private"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/sinkkit/tlsfiles"
	"github.com/outrider-dev/outrider/internal/timing/idle"
	"github.com/outrider-dev/outrider/sink"
)

// serveAdmin starts the admin API and the console if they are configured. Their
// queries are background work, which cannot exhaust the connections of the relays.
func (d *Daemon) serveAdmin(ctx context.Context, o Options) error {
	c := o.Config.Admin
	d.activations = append(d.activations, func() { d.endpoints.signIn.Store(nil) }) // unless signInTokenFor keeps it
	if c == nil {
		d.activations = append(d.activations, func() { d.endpoints.admin.Store(nil) })
		return nil
	}
	secure, err := adminTLS(c.TLS)
	if err != nil {
		return err
	}
	settings := admin.Config{
		Sources: d.adminSources(ctx, o.Config), Prefix: c.Prefix, Access: c.Access(), Mask: c.Mask.Rules(),
		Reload: o.Reload, Previous: d.endpoints.admin.Load(), Redact: o.Config.Redact, Version: o.Version, Logger: d.log,
	}
	announce := func(address string) { d.announceConsole(c, address) }
	if !settings.Access.Enabled() && !c.Mounted() {
		token := d.signInTokenFor(c.Listen)
		settings.Access.Tokens = []access.Credential{token.credential()}
		publish, err := d.admitOwner(ctx, settings, token)
		if err != nil {
			return err
		}
		announce = func(address string) {
			url := consoleURL(c, address)
			publish(url)
			d.log.Info("serving the console", "url", url, "next", "to sign in, run: outrider access link")
		}
	}
	handler, err := admin.New(settings)
	if err != nil {
		return err
	}
	requests := newDrainer(d.silences.endAfterChanges(handler))
	if d.console = requests; c.Mounted() {
		d.cleanups.add("admin requests", requests.drain)
		return nil
	}
	address, err := d.serve(ctx, endpoint{name: "the admin endpoint", address: c.Listen, tls: secure, handler: requests, announce: announce})
	d.cleanups.add("admin requests", requests.drain)
	if err != nil {
		return outrider.WithHint(fmt.Errorf("cannot start the console: %w", err),
			"set admin.listen, or --listen of outrider console, to another address (port 0 selects a free port)")
	}
	d.endpoints.admin.CompareAndSwap(nil, handler)
	d.activations = append(d.activations, func() { d.endpoints.admin.Store(handler) })
	if address != "" {
		d.consoleURL = consoleURL(c, address)
		announce(address)
	}
	return nil
}

// Console returns the admin API and the console, or nil if the configuration has no admin block.
func (d *Daemon) Console() http.Handler { return d.console }

// addPrivateAdmin creates a second admin API. It shares only the masking rules with the admin block.
func (d *Daemon) addPrivateAdmin(ctx context.Context, o Options) error {
	if o.AuthenticatePrivate == nil {
		return nil
	}
	c := admin.Config{Sources: d.adminSources(ctx, o.Config), Access: access.Config{Authenticate: o.AuthenticatePrivate},
		Redact: o.Config.Redact, Version: o.Version, Logger: d.log}
	if o.Config.Admin != nil {
		c.Mask = o.Config.Admin.Mask.Rules()
	}
	handler, err := admin.New(c)
	if err != nil {
		return err
	}
	requests := newDrainer(d.silences.endAfterChanges(handler))
	d.privateAdmin = requests
	d.cleanups.add("private admin requests", requests.drain)
	return nil
}

// PrivateAdmin returns the admin API of Options.AuthenticatePrivate, which the caller serves.
func (d *Daemon) PrivateAdmin() http.Handler { return d.privateAdmin }

func (d *Daemon) announceConsole(c *config.Admin, address string) {
	if host, _, _ := net.SplitHostPort(address); c.TLS == nil && !access.IsLoopback(host) && len(c.TrustedProxies) == 0 {
		d.log.Warn("the console accepts credentials without encryption", "hint", "set admin.tls, or terminate TLS in a proxy and set admin.trusted_proxies")
	}
	d.log.Info("serving the console", "url", consoleURL(c, address))
}

func consoleURL(c *config.Admin, address string) string {
	if c.TLS != nil {
		return "https://" + path.Join(address, c.Prefix)
	}
	return "http://" + path.Join(address, c.Prefix)
}

func adminTLS(c *config.AdminTLS) (*tls.Config, error) {
	if c == nil {
		return nil, nil
	}
	files, err := tlsfiles.Load(&sink.TLS{CertFile: string(c.CertFile), KeyFile: string(c.KeyFile)})
	if err == nil && c.CertFile == "" {
		err = errors.New("cert_file is empty")
	}
	if err != nil {
		return nil, outrider.WithHint(fmt.Errorf("admin.tls: %w", err), "set cert_file and key_file to a PEM certificate and its unencrypted key")
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		return &files.Current().Certificates[0], nil
	}}, nil
}

// ServeConsole serves o.Config.Admin and runs bulk operations until ctx ends. It
// delivers no events. ready is called with the console's address, and with a link for a browser,
// which signs in if no credentials are configured.
func ServeConsole(ctx context.Context, o Options, ready func(url, link string) error) (err error) {
	o.Config = drivers.SharePools(o.Config)
	d := &Daemon{log: o.Logger, endpoints: newEndpoints(), silences: newSilences(o.Config)}
	defer func() { err = errors.Join(err, d.Close(ctx)) }()
	if err := checkConsoleSources(ctx, o); err != nil {
		return err
	}
	if err := d.serveAdmin(ctx, o); err != nil {
		return err
	}
	link := d.consoleURL
	if token := d.endpoints.signIn.Load(); token != nil {
		link = private.Console{URL: d.consoleURL, SignInToken: token.value}.Link()
	}
	if err := ready(d.consoleURL, link); err != nil {
		return err
	}
	var running sync.WaitGroup
	for _, src := range o.Config.Sources {
		running.Go(func() {
			RunOperations(idle.With(ctx, d.silences[src.Name]), o.Config, src, o.Logger.With("source", src.Name))
		})
	}
	used := slices.DeleteFunc(o.Config.TLSBlocks(), func(b config.TLSBlock) bool { return b.Owner != "admin" })
	newCertificates(used, o.Logger).run(ctx)
	<-ctx.Done()
	running.Wait()
	return nil
}
