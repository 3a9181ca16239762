package natssink

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
	"github.com/outrider-dev/outrider/sink"
)

func TestTLSFirstWithRotatedCertificates(t *testing.T) {
	a := testtls.NewAuthority(t)
	address := embedded(t, func(o *server.Options) {
		o.TLSConfig, o.TLSVerify, o.TLSTimeout, o.TLSHandshakeFirst = a.Server("nats.test"), true, 60, true
	})
	stream := newStream(t, jetStream(t, address, nats.RootCAs(a.File), nats.ClientCert(a.Issue("admin")), nats.TLSHandshakeFirst()))
	files, renew := a.Outdated()
	s := closeLater(t, open(t, Config{URLs: []string{address}, TLS: files, TLSFirst: true}))
	want(t, "old certificates", publish(s, message(stream+".a", "1", "k"))[0], sink.NotSent, sink.ClassUnreachable)
	renew()
	goesOn(t, s, stream)
}

func TestPasswordAndTokenRotation(t *testing.T) {
	var source faults.Secret
	withUsers, stream, _ := limited(t, nil)
	withToken := embedded(t, func(o *server.Options) { o.Authorization = "p" })
	for stream, cfg := range map[string]Config{
		stream: {URLs: []string{withUsers}, User: "u", PasswordSource: &source},
		newStream(t, jetStream(t, withToken, nats.Token("p"))): {URLs: []string{withToken}, TokenSource: &source},
	} {
		source.Set("")
		s := tried(t, closeLater(t, open(t, cfg)))
		if r := publish(s, message(stream+".a", "1", "k"))[0]; r.Status != sink.NotSent || !errors.Is(r.Err, faults.ErrSecret) {
			t.Errorf("unavailable source: %+v", r)
		}
		source.Set("p")
		goesOn(t, s, stream)
	}
}

func TestNKeyRotation(t *testing.T) {
	current, file := pair(t, nkeys.CreateUser), filepath.Join(t.TempDir(), "seed")
	write := func(key nkeys.KeyPair) {
		seed, err := key.Seed()
		if err = errors.Join(err, os.WriteFile(file, seed, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	address := embedded(t, func(o *server.Options) { o.Nkeys = []*server.NkeyUser{{Nkey: public(t, current)}} })
	stream := newStream(t, jetStream(t, address, nats.Nkey(public(t, current), current.Sign)))
	write(pair(t, nkeys.CreateUser))
	s := tried(t, closeLater(t, open(t, Config{URLs: []string{address}, NKeyFile: file})))
	want(t, "old key", publish(s, message(stream+".a", "1", "k"))[0], sink.NotSent, sink.ClassAuth)
	write(current)
	goesOn(t, s, stream)
}

func TestCheckSkipsForbiddenRequests(t *testing.T) {
	for allowed, hint := range map[string]string{"none": "", accountInfoSubject: "", streamNamesSubject: hintStream} {
		address, stream, _ := limited(t, &server.Permissions{
			Publish: &server.SubjectPermission{Allow: []string{"*.a", allowed}}, Subscribe: &server.SubjectPermission{Allow: []string{"_INBOX.>"}},
		})
		s := closeLater(t, open(t, Config{URLs: []string{address}, User: "u", Password: "p", Subjects: rules(t, "missing.a")}))
		if err := checked(t, s, time.Minute); outrider.Hint(err) != hint || hint == "" && err != nil {
			t.Errorf("with permission for %s: %v", allowed, err)
		}
		goesOn(t, s, stream)
	}
}
