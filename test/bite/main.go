// Bite runs mutation tests for the delivery invariants. It applies each patch in
// table/invariants.txt with go build -overlay, leaving the source tree unchanged,
// and checks that the named test fails for the expected reason.
//
// Run make bite before a release. make test-ci only checks that each patch still
// applies. An entry has this format:
//
//	== name
//	for: the number of the invariant
//	gone: the fault that the patch introduces
//	test: pgstore TestStore/Lease/SettleAfterTakeOver
//	says: a regular expression that matches the failure
//	--- pgstore/commit.go
//	 a context line
//	-a removed line
//	+an added line
//
// The context and removed lines must occur exactly once in the file. An entry can
// have several patches. If the test is expected to hang, "hangs: 20s" replaces
// "says". "args" and "env" set the test binary's arguments and environment.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	only := flag.String("only", "", "names, invariants, files or folders, with commas between")
	part := flag.String("part", "1/1", "which part of how many, such as 2/5")
	list := flag.Bool("list", false, "show what there is and run nothing")
	quick := flag.Bool("quick", false, "do not see first that the tests pass as the code is")
	verbose := flag.Bool("v", false, "show what the tests say")
	flag.Parse()
	var k, n int
	if c, err := fmt.Sscanf(*part, "%d/%d", &k, &n); c != 2 || err != nil || k < 1 || k > n {
		fmt.Fprintln(os.Stderr, "-part is k/n")
		os.Exit(2)
	}
	entries, err := load(filepath.Join("test", "bite", "table"))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	var asked []string
	if *only != "" {
		asked = strings.Split(*only, ",")
	}
	var chosen []*entry
	for _, e := range entries {
		if e.matches(asked) {
			chosen = append(chosen, e)
		}
	}
	chosen = chosen[len(chosen)*(k-1)/n : len(chosen)*k/n]
	if len(chosen) == 0 {
		fmt.Fprintln(os.Stderr, "nothing in the table is called so")
		os.Exit(2)
	}
	if *list {
		for _, e := range chosen {
			fmt.Printf("%-30s %-18s %s\n", e.name, strings.Join(e.tags, ", "), e.gone)
		}
		return
	}
	if !all(ctx, ".", chosen, !*quick, *verbose) {
		os.Exit(1)
	}
}

// all runs entries and prints what came of them. false: not everything bit.
func all(ctx context.Context, root string, entries []*entry, first, verbose bool) bool {
	began := time.Now()
	bad := map[*entry]string{}
	if first {
		bad = sound(ctx, root, entries)
		fmt.Printf("the tests as the code is: %d of %d do not pass, %.0f s\n\n", len(bad), len(entries), time.Since(began).Seconds())
	}
	count := map[verdict]int{}
	for _, e := range entries {
		if ctx.Err() != nil {
			return false
		}
		r := result{verdict: unfit, why: bad[e]}
		if r.why == "" {
			r = e.run(ctx, root)
		}
		count[r.verdict]++
		fmt.Printf("%-8s %5.1f s  %-18s %s: %s\n%20s %s %s\n", r.verdict, r.took.Seconds(), strings.Join(e.tags, ", "),
			e.name, e.gone, "", e.pkg, e.test)
		if r.why != "" {
			fmt.Printf("%20s %s\n", "", r.why)
		}
		if verbose || r.verdict == unfit {
			fmt.Println(indent(tail(r.said, 4000)))
		}
	}
	fmt.Printf("\n%d bitten, %d survived, %d errors, %.0f s\n", count[bitten], count[survived], count[unfit], time.Since(began).Seconds())
	return count[bitten] == len(entries)
}

func tail(s string, n int) string {
	if len(s) > n {
		return "[...]" + s[len(s)-n:]
	}
	return s
}

func indent(s string) string { return "\t" + strings.ReplaceAll(strings.TrimSpace(s), "\n", "\n\t") }
