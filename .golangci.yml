# A policy: each rule is here for the reason beside it, and none is on by default that has no reason.
# make lint
version: "2"

run:
  # The same as make test: a hung linter must end.
  timeout: 30m

linters:
  default: none
  enable:
    # --- what is wrong whenever it is reported
    - govet         # mistakes that compile
    - staticcheck   # mistakes, deprecated API, dead or needlessly long code
    - ineffassign   # a value that nobody reads is often a lost error
    - unused        # dead code misleads
    - errcheck      # an outbox that loses an error loses an event
    - errorlint     # wrapped errors: == and type assertions miss them
    - nilerr        # err != nil, and nil is returned
    - rowserrcheck  # a broken connection in mid-result looks like the end of the rows
    - sqlclosecheck # rows left open keep a pooled connection
    - bodyclose     # a body left open leaks a connection per webhook
    - noctx         # requests and queries without a context can't be cut at shutdown
    - durationcheck # duration * duration
    - makezero      # append to a slice that was made with a length
    - copyloopvar   # copies of loop variables that Go no longer needs
    - contextcheck  # a function that drops its caller's context; settling detached says why
    - fatcontext    # contexts nested in a loop grow without bound
    - asciicheck    # look-alike letters in names
    - bidichk       # text that reads otherwise than it compiles
    - misspell      # names and messages are part of the interface
    # --- what keeps the code readable in one way
    - depguard      # import direction, see below
    - forbidigo     # see below
    - gochecknoinits   # no registration by init: what runs is what main names
    - nolintlint    # an exception names its rule and its reason
    - revive        # see below
    - usetesting    # t.Context, t.TempDir and t.Setenv clean up after themselves
    - thelper       # a failure is reported at the caller's line
    - unconvert     # noise
    - wastedassign  # noise, or a lost value

  settings:
    errcheck:
      # v, _ := x.(T) says by itself that it is meant; x.(T) alone panics.
      check-type-assertions: true
      exclude-functions:
        # Nothing can be done when a terminal or a buffer does not take the text.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        # Roll-back after a commit reports that there is nothing to roll back.
        - (*database/sql.Tx).Rollback
        - (github.com/jackc/pgx/v5.Tx).Rollback
        # Closing what has been used up: what counted has been checked before.
        - (*database/sql.DB).Close
        - (*database/sql.Rows).Close
        - (*github.com/jackc/pgx/v5.Conn).Close
        - (net.Conn).Close
    govet:
      enable-all: true
      disable:
        - fieldalignment # order of fields is for the reader
        - shadow         # err in an inner block is how Go is written
    staticcheck:
      # What staticcheck checks when it is run by itself.
      checks:
        - all
        - -ST1000 # a package comment belongs to the package, not to each main and test package
        - -ST1003 # names follow the field's terms
        - -ST1016 # receivers may be named by what they are in a method
        - -ST1020 # comments: revive has one rule for them
        - -ST1021
        - -ST1022
        - -QF* # other ways to write the same; staticcheck leaves them to editors
    depguard:
      rules:
        root:
          # An application that only enqueues links no driver.
          files: ["${config-path}/*.go", "!$test"]
          list-mode: strict
          allow: [$gostd]
        no-test-helpers:
          # No test helper is linked into the binary.
          files: ["$all", "!$test", "!**/*test/**", "!**/test/**", "!**/internal/testkit/**", "!**/bench/**"]
          deny:
            - pkg: github.com/outrider-dev/outrider/internal/testkit
              desc: for tests only
            - pkg: testing
              desc: for tests and the exported conformance suites only
        engine:
          # The engine knows the seams, no driver and no telemetry library.
          files: ["**/relay/**", "!$test"]
          deny:
            - pkg: github.com/jackc/pgx
              desc: belongs into a store
            - pkg: github.com/twmb/franz-go
              desc: belongs into a sink
            - pkg: github.com/nats-io
              desc: belongs into a sink
            - pkg: github.com/prometheus
              desc: hooks are optional interfaces; see relayprom
            - pkg: go.opentelemetry.io
              desc: hooks are optional interfaces; a package of their own, as relayprom is
        replaced:
          files: ["$all"]
          deny:
            - pkg: github.com/pkg/errors
              desc: errors and fmt do it
            - pkg: io/ioutil
              desc: deprecated
            - pkg: math/rand$
              desc: math/rand/v2
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.Now$
          msg: in a store, time is the database's or a parameter
        - pattern: ^time\.Sleep$
          msg: wait on a condition and a context; testing/synctest in tests
        - pattern: ^(log|fmt)\.(Print|Printf|Println|Fatal|Fatalf|Fatalln|Panic|Panicf)$
          msg: packages return errors and take a *slog.Logger; commands take their writers
        - pattern: ^os\.Exit$
          msg: only main ends the process, else deferred clean-ups are skipped
    thelper:
      # One name for both kinds: t.
      tb: {name: false}
      test: {name: false}
    misspell:
      # What a typing error in a template looks like, in a test.
      ignore-rules: [agregate]
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported          # public doc comments are the specification
          arguments: [disableStutteringCheck, disableChecksOnConstants]
        - name: context-as-argument # first, so that it is seen to be handed on
        - name: error-naming      # ErrX and XError, as callers look for them
        - name: unexported-return # a value nobody can name

  exclusions:
    generated: strict
    rules:
      # Time is a rule of the stores; elsewhere the clock is fine.
      - path-except: (^|/)(pg|sqlite|mem)store/
        linters: [forbidigo]
        text: time\.Now
      # Tests of real servers wait for what has no condition to wait on.
      - path: _test\.go$|(^|/)(test|bench|internal/testkit/testdb)/
        linters: [forbidigo]
      # In a test an open body or statement, or a call without a context, costs nothing: the process ends.
      - path: _test\.go$|(^|/)internal/testkit/((faults|testdb|testtls)/|program\.go)
        linters: [bodyclose, noctx, contextcheck, sqlclosecheck]
      # The same goes for a close that failed.
      - path: _test\.go$
        linters: [errcheck]
        source: \.Close\(
      # x.(T) fails the test when it is not T, at the line that says so.
      - path: _test\.go$
        linters: [errcheck]
        source: \.\(\*?([a-z]+\.)?\w+\)
      # A literal is the body of a test or a part of a harness: its own line tells more than the one that calls it.
      - linters: [thelper]
        source: (^\s.*|[:=(] ?)func\((t|b|tb) \*?testing\.
      # A command's methods implement the interfaces of its caller, and its help describes it.
      - path: ^internal/app/cli/
        linters: [revive]
        source: ^func \(.*\) (Run|Help|Scope|Selection)\(
      # Writing to a person and ending the process is what these are for.
      - path: ^(cmd|examples|bench)/
        linters: [forbidigo]
        text: (Print|Exit|Fatal)

formatters:
  enable:
    - gofmt # one way; make fmt

issues:
  # All of them, each time: a limit hides what is new.
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false
