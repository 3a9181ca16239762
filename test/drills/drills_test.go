package drills

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

// TestMain acts as the command if the binary is started through a link named outrider.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "outrider" {
		os.Exit(cli.Run(context.Background(), os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
	}
	os.Exit(m.Run())
}

// Lists of tables, each as DATABASE-KIND.
const (
	native  = "postgres-native mysql-native mysql-stream sqlite-native "
	adopted = "postgres-adopted mysql-adopted sqlite-adopted "
	tasks   = "postgres-tasks mysql-tasks sqlite-tasks "
	workers = "postgres-workers mysql-workers sqlite-workers " // tasks with an HTTP worker
	events  = native + adopted
)

type scenario struct {
	name      string
	procedure string // PAGE#ID of a sh block
	run       func(*drill)
	usual     string // tables of the short form
	extended  string // tables that the full form adds
}

// outageScenarios are blind, and start while events are still waiting. The commands that
// they run can depend on the state of the circuit breaker.
var outageScenarios = []scenario{
	{"RelayDown", "relay-down#restart", relayDown, "postgres-native", events},
	{"BrokerDown", "destination-down#outage", brokerDown, "mysql-native", events},
	{"ConnectionRefused", "destination-down#outage", connectionRefused, "sqlite-native sqlite-workers", events + workers},
	{"Constant503", "destination-down#errors", constant503, "postgres-native", events + workers},
	{"Constant500", "destination-down#errors", constant500, "sqlite-adopted postgres-workers", events + workers},
	{"Constant401", "missing-permission-or-topic#waiting", constant401, "mysql-native", events + workers},
	{"TopicMissing", "missing-permission-or-topic#waiting", topicMissing, "postgres-adopted", events},
	{"Paused", "destination-down#paused", destinationPaused, "sqlite-adopted", events},
	{"KeyWaiting", "key-blocked#waiting", keyWaiting, "sqlite-native", events},
	{"StuckPublishing", "stuck-publishing#release", stuckPublishing, "postgres-adopted", adopted},
}

// incidentScenarios are blind, and must also run every command of their procedure.
var incidentScenarios = []scenario{
	{"RelayBehind", "relay-behind#capacity", relayBehind, "sqlite-native", events},
	{"PoisonDiscarded", "poison-message#discard", poisonDiscarded, "sqlite-native", events + tasks},
	{"PoisonEdited", "poison-message#edit", poisonEdited, "postgres-adopted sqlite-tasks", events + tasks},
	{"KeyBlocked", "key-blocked#failed", keyBlocked, "mysql-stream", events},
	{"PermissionMissing", "missing-permission-or-topic#repair", permissionMissing, "sqlite-adopted", events},
	{"TopicRedriven", "missing-permission-or-topic#repair", topicRedriven, "sqlite-native", "postgres-native"},
	{"SchemaRedriven", "wrong-schema#redrive", schemaRedriven, "postgres-adopted mysql-tasks", events + tasks},
	{"SchemaDiscarded", "wrong-schema#discard", schemaDiscarded, "sqlite-adopted", events + tasks},
	{"RedrivePaused", "wrong-redrive#resume", redrivePaused, "sqlite-adopted", events + tasks},
	{"RedriveKilled", "wrong-redrive#resume", redriveKilled, "postgres-tasks", tasks},
	{"RetentionUnset", "table-too-big#configure", retentionUnset, "mysql-native", events},
	{"CleanupPaused", "table-too-big#resume", cleanupPaused, "sqlite-adopted", events},
	{"ArchiveFailing", "archive-failing#repair", archiveFailing, "sqlite-native", events},
	{"TimePartition", "partition-missing#time", timePartitionMissing, "postgres-adopted", ""},
	{"IDPartition", "partition-missing#attach", partitionDetached, "postgres-native", ""},
	{"OldTransaction", "old-transaction#end", oldTransaction, "postgres-native", "postgres-adopted"},
	{"ClockSkew", "clock-skew#synchronize", clockSkew, "postgres-native", "postgres-adopted"},
	{"CaptureLost", "capture-lost#resync", captureLost, "postgres-adopted", "mysql-adopted"},
	{"CaptureMissing", "capture-behind#resume", captureMissing, "postgres-adopted", "mysql-adopted"},
	{"MetricsStale", "metrics-stale#repair", metricsStale, "postgres-native", ""},
}

// scenarios run a procedure that an operator chooses, as it is written.
var scenarios = []scenario{
	{"Duplicates", "duplicates#cause", duplicates, "postgres-native", events},
	{"KeyExplained", "key-blocked#retry", keyExplained, "sqlite-native", events},
	{"Reroute", "missing-permission-or-topic#reroute", topicRenamed, "mysql-adopted", events},
	{"Replay", "replay-range#table", replayFromTable, "postgres-adopted", events},
	{"ReplayArchive", "replay-range#archive", replayFromArchive, "sqlite-native", events},
	{"WrongRedrive", "wrong-redrive#cancel", wrongRedrive, "sqlite-native", events + tasks},
}

func (s scenario) tables() []string {
	tables := strings.Fields(s.usual)
	if testkit.Full() {
		tables = append(tables, strings.Fields(s.extended)...)
	}
	slices.Sort(tables)
	return slices.Compact(tables)
}

// readProcedures returns the commands of each sh block in the runbook, by PAGE#ID.
func readProcedures(t *testing.T) map[string][]string {
	t.Helper()
	procedures := map[string][]string{}
	for _, page := range doctest.Pages(t) {
		if path.Dir(page.Path) != "docs/runbook" {
			continue
		}
		for _, block := range page.Blocks("sh") {
			name := strings.TrimSuffix(path.Base(page.Path), ".md") + "#" + block.ID
			for line := range strings.Lines(block.Code) {
				if command, _, _ := strings.Cut(line, "#"); command != "" {
					procedures[name] = append(procedures[name], strings.TrimSpace(command))
				}
			}
		}
	}
	return procedures
}

func TestProceduresAreShortAndDrilled(t *testing.T) {
	for name, commands := range readProcedures(t) {
		if len(commands) > 3 {
			t.Errorf("%s has %d commands, want at most 3", name, len(commands))
		}
		if !slices.ContainsFunc(slices.Concat(outageScenarios, incidentScenarios, scenarios), func(s scenario) bool { return s.procedure == name }) {
			t.Errorf("%s has no drill", name)
		}
	}
}

func TestBlindDrill(t *testing.T) {
	t.Parallel()
	procedures := readProcedures(t)
	for i, s := range slices.Concat(outageScenarios, incidentScenarios) {
		page, _, _ := strings.Cut(s.procedure, "#")
		for _, table := range s.tables() {
			t.Run(s.name+"/"+table, func(t *testing.T) {
				t.Parallel()
				d := newDrill(t, table, nil)
				for name, commands := range procedures {
					if strings.HasPrefix(name, page+"#") {
						d.documented = append(d.documented, commands...)
					}
				}
				if i >= len(outageScenarios) {
					d.expected = procedures[s.procedure]
				}
				s.run(d)
				if len(d.expected) > 0 {
					t.Errorf("the drill did not run %q", d.expected)
				}
			})
		}
	}
}

func TestDrill(t *testing.T) {
	t.Parallel()
	procedures := readProcedures(t)
	for _, s := range scenarios {
		for _, table := range s.tables() {
			t.Run(s.name+"/"+table, func(t *testing.T) {
				t.Parallel()
				d := newDrill(t, table, procedures[s.procedure])
				s.run(d)
				if len(d.remaining) > 0 {
					t.Errorf("the drill did not run %q", d.remaining)
				}
			})
		}
	}
}
