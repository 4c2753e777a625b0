- name: Check the inventory
  ansible.builtin.assert:
    that: inventory_hostname in groups.get(vipd_group, [])
    fail_msg: "{{ inventory_hostname }} is not in the inventory group {{ vipd_group }}; add it, or set vipd_group"
    quiet: true

- name: Install vipd
  ansible.builtin.import_tasks: install.yml

- name: Configure and start the daemon
  ansible.builtin.import_tasks: service.yml

- name: Form the cluster
  ansible.builtin.import_tasks: cluster.yml

# The specification may contain passwords, and Ansible would write them to the host's syslog.
- name: Apply the specification
  ansible.builtin.command:
    cmd: >-
      vipctl apply -f - --exit-code
      {{ '--dry-run' if ansible_check_mode else '' }} {{ '--prune' if vipd_prune | bool else '' }}
    stdin: "{{ vipd_specification | to_nice_yaml }}"
  when: vipd_specification | length > 0
  run_once: true
  delegate_to: "{{ vipd_member }}"
  check_mode: false
  register: vipd_applied
  changed_when: vipd_applied.rc == 4
  failed_when: false
  no_log: true

# no_log above would hide the differences, in which vipctl shows no passwords.
- name: Show the changes to the specification
  ansible.builtin.debug:
    msg: "{{ vipd_applied.stdout_lines }}"
  when: ansible_diff_mode and vipd_applied.rc | default(0) == 4
  run_once: true

- name: Report why the specification was not applied
  ansible.builtin.fail:
    msg: "{{ vipd_applied.stderr | replace('--dry-run shows', '--check --diff shows') | replace('--prune', 'vipd_prune=true') }}"
  when: vipd_applied.rc | default(0) not in [0, 4]
  run_once: true
