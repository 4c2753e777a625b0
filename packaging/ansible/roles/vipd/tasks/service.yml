- name: Write the node file
  ansible.builtin.copy:
    content: |
      # Managed by Ansible; local changes will be overwritten.
      {{ vipd_node_file | combine({'witness': vipd_witness | bool}) | to_nice_yaml }}
    dest: /etc/vipd/vipd.yaml
    owner: root
    group: vipd
    mode: "0640"
    validate: vipd --check --config %s
  diff: false  # The node file may contain passwords.

- name: Enable and start the daemon
  ansible.builtin.systemd:
    name: vipd
    enabled: true
    state: started

# The result also lists the changes that need a restart. An earlier run may have failed before that restart, so the daemon
# is asked even if the file has not changed.
- name: Reload the node file
  ansible.builtin.command: vipctl reload -o json
  register: vipd_reloaded
  changed_when: vipd_reloaded.rc == 0 and (vipd_reloaded.stdout | from_json).changes | length > 0

- name: Compare the installed and the running version
  ansible.builtin.command: vipctl version -o json
  check_mode: false
  register: vipd_versions
  changed_when: false

- name: Read the node's status
  ansible.builtin.command: vipctl status -o json
  check_mode: false
  register: vipd_status
  changed_when: false
  failed_when: vipd_status.stdout | length == 0  # The exit code is the cluster's health.

# The first wait stops the rollout if an earlier node has not come back. A node that runs a VRRP router refuses
# restart-hold, and hands over its groups instead. Only then does a group need another node that can take over.
- name: Restart the daemon, one node at a time
  ansible.builtin.shell: |
    set -e
    {% if (vipd_status.stdout | from_json).cluster is defined %}
    {% if vipd_force | bool %}
    vipctl restart-hold 20s || true
    systemctl restart vipd
    vipctl status --wait --timeout 30s || true
    {% else %}
    refuse() { printf '%s\nset vipd_force=true to restart this node anyway\n' "$outage" >&2; exit 1; }
    outage=$(vipctl status --wait --timeout 2m 2>&1) || refuse
    outage=$(vipctl drain --dry-run {{ (vipd_status.stdout | from_json).node | quote }} 2>&1) && outage=
    case $outage in *"would have no quorum"*) refuse ;; esac
    vipctl restart-hold 20s || [ -z "$outage" ] || refuse
    systemctl restart vipd
    vipctl status --wait --timeout 2m
    {% endif %}
    {% else %}
    systemctl restart vipd
    {% endif %}
  vars:
    vipd_version: "{{ vipd_versions.stdout | from_json }}"
    vipd_changes: "{{ (vipd_reloaded.stdout | default('{}', true) | from_json).changes | default([]) }}"
  when: vipd_version.client != vipd_version.daemon or vipd_changes | rejectattr('live') | list | length > 0
  throttle: 1
  changed_when: true
