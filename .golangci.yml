# golangci-lint v2. `make lint` runs gofmt, vet and staticcheck; this adds what
# an editor can show while the code is written.
version: "2"
linters:
  enable:
    - errorlint
    - errcheck
    - depguard
    - forbidigo
    - gochecknoinits
    - cyclop
    - funlen
    - revive
    - nolintlint
    - staticcheck
    - unused
  settings:
    cyclop:
      max-complexity: 22
    funlen:
      lines: 100
      statements: 60
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
    forbidigo:
      forbid:
        - pattern: ^fmt\.Print.*$
          msg: write to the writer that was handed in
        - pattern: ^log\..*$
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
          files: ["**/cmd/zkctl/**/*.go", "!**/render*.go"]
          deny:
            - {pkg: github.com/olekukonko/tablewriter, desc: render.go is the one place}
  exclusions:
    rules:
      - path: _test\.go
        linters: [funlen, cyclop, errcheck, forbidigo]
formatters:
  enable: [gofmt]
