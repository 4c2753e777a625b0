name: Bug report
description: An address moved, did not move, or a command failed
body:
- type: markdown
  attributes:
    value: |
      Please report security problems privately, as described in SECURITY.md. Never include join tokens or the cluster secret.
- type: textarea
  id: what
  attributes: {label: What happened, and what did you expect?}
  validations: {required: true}
- type: textarea
  id: status
  attributes: {label: "Output of `vipctl status` and `vipctl version`", render: text}
  validations: {required: true}
- type: textarea
  id: report
  attributes:
    label: Diagnostics
    description: >-
      Run `sudo vipctl report` on each affected host, and attach the archives.
      They contain host names, IP addresses and the output of your scripts, so look through them first.
- type: input
  id: system
  attributes: {label: Distribution and kernel (`uname -r`)}
