# Linter rules for all Go code, tests too: hack/lint, or golangci-lint run.
version: "2"
run:
  build-tags: [faults]  # adds broker/internal/cluster/inject and the tests of injected bugs; removes only the constants of package bugs
linters:
  default: none
  enable:
    - errcheck      # an ignored error needs a reason: //nolint:errcheck // reason
    - govet
    - ineffassign
    - nolintlint    # such a comment names its linter and its reason, and is needed
    - staticcheck
    - unused
  settings:
    errcheck:
      exclude-functions:
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - (io.Closer).Close  # after reading
    nolintlint:
      require-explanation: true
      require-specific: true
    staticcheck:
      # The first five are in hack/golangci-deep.yml.
      checks: [all, -S1011, -SA4017, -SA4018, -SA4023, -SA5012,
        -ST1023, -ST1000, -ST1003, -ST1005, -ST1016, -ST1020, -ST1021, -ST1022, -QF1001, -QF1002, -QF1008, -QF1011]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
