# golangci-lint, at the version in tools/golangci/go.mod. `make lint` reports its findings in code that is new
# since bddf668, tests included; tools/lint decides what is new. It runs gofmt, vet and staticcheck on all code.
version: "2"
run:
  relative-path-mode: gomod
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false
linters:
  default: none
  enable:
    - cyclop
    - depguard
    - errcheck
    - errorlint
    - forbidigo
    - funlen
    - gochecknoinits
    - ineffassign
    - nolintlint
    - revive
  settings:
    cyclop:
      max-complexity: 22
    funlen:
      lines: 100
      statements: 60
    errcheck:
      exclude-functions:
        # Messages and tables, for which a failed write changes nothing.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        # Flush returns their first error.
        - (*bufio.Writer).Write
        - (*bufio.Writer).WriteByte
        - (*bufio.Writer).WriteString
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
          arguments: [disable-stuttering-check]
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^fmt\.Print.*$
          msg: write to the writer that was handed in
        - pattern: ^log\.(Print|Fatal|Panic).*$
          pkg: ^log$
          msg: use the logger that was handed in
    depguard:
      rules:
        zab:
          files: ["**/pkg/server/zab/*.go", "!$test"]
          deny:
            - {pkg: os, desc: hand the effect to the driver through Ready}
            - {pkg: net, desc: hand the effect to the driver through Ready}
            - {pkg: time, desc: the driver owns time}
            - {pkg: sync, desc: zab is driven by one goroutine}
            - {pkg: context, desc: zab does not wait}
            - {pkg: log/slog, desc: errors and Status tell}
            - {pkg: math/rand, desc: chance is handed in with Config.Jitter}
        tables:
          files: ["$all", "!**/cmd/zkctl/**/render*.go"]
          deny:
            - {pkg: github.com/olekukonko/tablewriter, desc: render.go is the one place}
