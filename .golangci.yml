version: "2"

linters:
  default: none
  enable:
    - depguard
    - errcheck
    - errorlint
    - govet
    - ineffassign
    - lll
    - misspell
    - revive
    - staticcheck
    - unused
  settings:
    depguard:
      rules:
        # What is replicated takes values and returns values: no clock, no I/O, no network, no log, no unseeded chance.
        pure:
          files:
            - "**/aggregate/*.go"
            - "**/staleness/*.go"
            - "**/outer/*.go"
            - "**/schedule/*.go"
            - "**/compress/*.go"
            - "**/selection/*.go"
            - "**/privacy/*.go"
            - "**/fleet/*.go"
            - "**/fleet/speed/*.go"
            - "**/ledger/*.go"
            - "**/protocol/*.go"
            - "**/client/*.go"
            - "**/kind/*.go"
            - "**/replica/*.go"
            - "**/service/*.go"
            - "!**/kind/duration.go" # reads and writes spans of time
            - "**/vec/*.go"
            - "**/portable/*.go"
            - "**/internal/json/*.go"
            - "**/internal/classify/*.go"
            - "**/internal/prefetch/*.go"
            - "**/internal/ending/*.go"
            - "**/internal/finding/*.go"
            - "**/internal/diagnose/*.go"
            - "**/internal/semantics/*.go"
            - "**/internal/timeline/*.go"
            - "**/internal/updatememory/*.go"
            - "**/internal/wire/*.go"
            - "!$test"
          deny:
            - {pkg: "time$", desc: "time comes in as a value"}
            - {pkg: "os", desc: "a pure package does no I/O"}
            - {pkg: "net", desc: "a pure package does no I/O"}
            - {pkg: "log", desc: "a pure package returns what there is to say"}
            - {pkg: "go.uber.org/zap", desc: "a pure package returns what there is to say"}
            - {pkg: "math/rand$", desc: "use math/rand/v2 with a seed that comes in"}
        json:
          files: ["$all", "!$test", "!**/internal/json/*.go", "!**/examples/**", "!**/dataset/records/*.go"] # records reads tokens
          deny:
            - {pkg: "encoding/json", desc: "use weir/internal/json, which writes numbers that are not finite"}
    errcheck:
      exclude-functions:
        - (*weir/internal/finding.Inbox).Receive # these two return a finding, which is an error only for callbacks
        - (*weir/internal/finding.Set).Add
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - (*bufio.Writer).Write # sticky: Flush returns it
        - (*bufio.Writer).WriteString
        - (*bufio.Writer).WriteByte
        - (*os.File).Close # where it matters the result is used
        - (io.Closer).Close
        - (io.ReadCloser).Close
    lll:
      line-length: 140
      tab-width: 4
    revive:
      rules:
        - name: exported # every exported name says what it is
        - name: package-comments
        - name: context-as-argument
        - name: error-naming
        - name: receiver-naming
        - name: unexported-return
    staticcheck:
      checks: ["all", "-ST1000", "-ST1003", "-ST1005", "-ST1016", "-ST1020", "-ST1021", "-ST1022", "-QF1001", "-QF1008"]
  exclusions:
    presets:
      - std-error-handling
    rules:
      # Called through the type parameter of simulate's heap, where the linter does not look.
      - path: simulate/
        linters: [unused]
        text: before is unused
      # Text that a break would cut: messages, help of options, rows of JSON.
      - linters: [lll]
        source: '"([^"\\]|\\.){60,}"|`[^`]{60,}'

formatters:
  enable:
    - gofumpt
  settings:
    gofumpt:
      module-path: weir
