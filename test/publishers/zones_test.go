package publishers

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// A JVM outside UTC writes its local time to the TIMESTAMP columns of the task queue and the order events.
func TestLocalTimeInTimestamps(t *testing.T) {
	testkit.FullOnly(t, "TestTasksWithLocalTimeInTimestamps in package rowstore simulates the driver")
	t.Setenv("WEBHOOK_SECRET", "whsec_"+strings.Repeat("c2Vj", 8))
	for _, c := range []struct{ name, jvm, parameters, zone string }{
		{"Seoul", "Asia/Seoul", "", "Asia/Seoul"},
		{"New York", "America/New_York", "", "America/New_York"},
		{"Seoul in the URL", "UTC", "&serverTimezone=Asia/Seoul", "Asia/Seoul"},
	} {
		t.Run(c.name+"/tasks", func(t *testing.T) {
			const table = "website_category_classification_outbox"
			a := newLocalApplication(t, "websites", table, c.jvm, c.parameters)
			a.startJVM(a.api)
			m := a.adoptInZone(c.zone, "created_at, attempted_at")
			m.run()
			testkit.Until(t, "Outrider runs tasks", func() bool { return a.byOutrider.Load() >= 5 })
			old := a.byScheduler.Load()
			testkit.Until(t, "both run tasks", func() bool { return a.byOutrider.Load() >= 15 && a.byScheduler.Load() >= old+5 })
			if n := a.count(table + " where attempt_count > 1 or timestampdiff(minute, created_at, attempted_at) not between 0 and 5"); n > 0 {
				t.Errorf("%d tasks ran twice, or were claimed in another zone", n)
			}
		})
		t.Run(c.name+"/events", func(t *testing.T) {
			const table = "order_outbox"
			a := newLocalApplication(t, "orders", table, c.jvm, c.parameters)
			old := a.startJVM(a.api)
			m := a.adoptInZone(c.zone, "created_at, next_retry_at, published_at")
			old.kill()
			a.startJVM("")
			m.run()
			a.awaitMore(10, table+" where status = 'PUBLISHED'")
			if n := a.count(table + " where timestampdiff(minute, created_at, published_at) not between 0 and 5"); n > 0 {
				t.Errorf("%d events were marked in another zone", n)
			}
		})
	}
}

// localApplication runs testdata/LocalTime.java on a table of examples/adopted.
type localApplication struct {
	*shop
	table, api              string
	java                    []string
	byScheduler, byOutrider atomic.Int64
}

func newLocalApplication(t *testing.T, example, table, zone, parameters string) *localApplication {
	t.Helper()
	a := &localApplication{shop: newShop(t, testdb.MySQL), table: table}
	testdb.Script(t, a.db, "../../examples/adopted/"+example+"/mysql.sql")
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			a.byScheduler.Add(1)
		} else {
			a.byOutrider.Add(1)
		}
		time.Sleep(200 * time.Millisecond) // the other scheduler polls during the call
		w.WriteHeader(http.StatusNoContent)
	}))
	t.Cleanup(api.Close)
	libraries := t.TempDir()
	if out, err := exec.Command("mvn", "--batch-mode", "--quiet", "dependency:copy", "-Dartifact=com.mysql:mysql-connector-j:9.1.0", "-DoutputDirectory="+libraries).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	u, err := url.Parse(a.dsn)
	a.must(err)
	password, _ := u.User.Password()
	jdbc := "jdbc:mysql://" + u.Host + u.Path + "?" + url.Values{"user": {u.User.Username()}, "password": {password}}.Encode() + parameters
	a.api, a.java = api.URL, []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Duser.timezone=" + zone, "-cp", filepath.Join(libraries, "*"), "testdata/LocalTime.java", jdbc, table}
	return a
}

func (a *localApplication) startJVM(api string) process {
	p := a.start("java", append(a.java, api)...)
	a.awaitMore(5, a.table)
	return p
}

// adoptInZone checks that adopt asks for the zone and that --verify measures it. It returns the mapping with the zone's name.
func (a *localApplication) adoptInZone(zone, columns string) mapping {
	a.Helper()
	location, err := time.LoadLocation(zone)
	a.must(err)
	measured := fmt.Sprintf("{zone: %q, columns: [%s]}", time.Now().In(location).Format("-07:00"), columns)
	text, _ := a.outrider("adopt", "--table", a.table, "--to", a.api)
	question := regexp.MustCompile(`timestamp_zone: +#`)
	if !question.MatchString(text) {
		a.Fatalf("adopt does not ask for the zone:\n%s", text)
	}
	a.Log(regexp.MustCompile(`timestamp_zone:.*(\n +#.*)*`).FindString(text))
	text = regexp.MustCompile(`(?m)^listen:.*$`).ReplaceAllString(text, "") + "listen: 127.0.0.1:0\n"
	answered := func(value string) mapping {
		return mapping{a.shop, question.ReplaceAllString(text, "timestamp_zone: "+value+" #")}
	}
	if v := answered("(none)").compareRows(10); len(v.Differences) != 1 || v.Differences[0].Value != measured {
		a.Fatalf("want the difference %s:\n%s", measured, v.output)
	}
	m := answered("{zone: " + zone + ", columns: [" + columns + "]}")
	if v := m.compareRows(10); v.status != 0 {
		a.Fatalf("the corrected mapping does not agree:\n%s", v.output)
	}
	m.migrate()
	return m
}
