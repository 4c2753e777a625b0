# A short list on purpose: each linter finds real bugs and has few false positives.
version: "2"

linters:
  default: none
  enable:
    - bodyclose    # unclosed HTTP response bodies
    - copyloopvar  # loop variable copies, unnecessary since Go 1.22
    - depguard     # imports against the direction of the tiers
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
    # docs/design.md explains the tiers. Tests may use the fixtures of any tier.
    depguard:
      rules:
        core:
          files: ["**/cluster/core/**", "**/cluster/{loop,platform,script,spec}/**", "!$test"]
          deny:
            - { pkg: vipd/cluster/control, desc: safety must not depend on the control tier }
            - { pkg: vipd/cluster/status, desc: safety must not depend on the status tier }
            - { pkg: vipd/cluster/api, desc: safety must not depend on the status tier }
            - { pkg: vipd/cluster/condition, desc: only control and status describe problems }
            - { pkg: vipd/cluster/explain, desc: safety must not depend on explanations }
        control:
          files: ["**/cluster/{condition,control}/**", "!$test"]
          deny:
            - { pkg: vipd/cluster/status, desc: failover must work without the status tier }
            - { pkg: vipd/cluster/api, desc: failover must work without the status tier }
        above-the-core:
          files: ["**/cluster/{control,status}/**", "!$test"]
          deny:
            - { pkg: vipd/vip/fence, desc: only the core may touch the fence }
            - { pkg: vipd/cluster/core/promise, desc: only the core speaks the lease protocol }
        below-the-tiers:
          files: ["**/{vip,vrrp,bond,storage}/**", "!**/e2e/**", "!$test"]
          deny:
            - { pkg: vipd/cluster, desc: these packages know nothing of the cluster }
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
