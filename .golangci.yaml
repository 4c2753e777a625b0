# A short list on purpose: each linter finds real bugs and has few false positives.
version: "2"

linters:
  default: none
  enable:
    - bodyclose    # unclosed HTTP response bodies
    - copyloopvar  # loop variable copies, unnecessary since Go 1.22
    - errcheck     # unchecked errors
    - errorlint    # comparing errors that may be wrapped
    - govet
    - ineffassign  # assignments that nothing reads
    - misspell
    - nolintlint   # exceptions must name a linter and a reason
    - revive       # only its rules below
    - staticcheck
    - unconvert    # conversions that change nothing
    - unused

  settings:
    misspell:
      ignore-rules: [prefered] # the kernel and netlink spell PreferedLft this way
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
          arguments: [disableStutteringCheck]
        - name: package-comments
        - name: context-as-argument
        - name: error-naming
        - name: error-strings
        - name: receiver-naming
    staticcheck:
      checks:
        - all
        - -ST1005 # errors may end in a remedy, which is a sentence
        - -S1016 # converting a struct to another of the same fields hides that they mean different things
        - -QF* # refactoring suggestions, not bugs

  exclusions:
    # Errors from Close, Flush and printing may be ignored. Where they matter, as in storage, the tests inject
    # write failures.
    presets: [std-error-handling]
    rules:
      # In tests, an error that matters fails an assertion, and packages need no doc comment.
      - path: _test\.go
        linters: [errcheck, revive]
      # Methods like String or Unwrap do what their interface says.
      - linters: [revive]
        text: exported method .*\.(String|Error|Unwrap|MarshalYAML|MarshalJSON|MarshalText|UnmarshalText|Close) should have comment

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
