name: Feature request
description: Something that you cannot do with vipd yet
body:
- type: textarea
  id: what
  attributes: {label: "What do you want to do?", description: "Describe your hosts, your network, and what must stay reachable."}
  validations: {required: true}
- type: textarea
  id: now
  attributes: {label: How do you do it now?, description: "If you use keepalived, include its configuration without passwords."}
