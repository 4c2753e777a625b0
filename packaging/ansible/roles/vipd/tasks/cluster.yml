# This asks the whole inventory group, not only the hosts of the play. Otherwise a run with --limit would create a
# second cluster with the same virtual IPs. The task cannot use run_once, because Ansible would then end the play if
# any host is unreachable, despite ignore_unreachable.
- name: Ask all hosts for their cluster
  ansible.builtin.shell: if command -v vipctl >/dev/null; then vipctl status -o json; else echo '{}'; fi
  loop: "{{ groups[vipd_group] }}"
  when: not hostvars[item].vipd_witness | default(false) | bool
  delegate_to: "{{ item }}"
  ignore_unreachable: true
  check_mode: false
  register: vipd_survey
  changed_when: false
  failed_when: false

- name: Find a host that is a member
  ansible.builtin.set_fact:
    vipd_members: "{{ vipd_responses | selectattr('stdout', 'search', '\"cluster\": ') | map(attribute='item') | list }}"
    vipd_hosts: "{{ vipd_asked | map(attribute='item') | list }}"
    vipd_responding: "{{ vipd_responses | map(attribute='item') | list }}"
  vars:
    vipd_asked: "{{ vipd_survey.results | rejectattr('skip_reason', 'defined') | list }}"
    vipd_responses: "{{ vipd_asked | selectattr('stdout', 'defined') | selectattr('stdout') | list }}"

- name: Check that no cluster exists yet
  ansible.builtin.assert:
    that: vipd_hosts | length > 0 and vipd_responding == vipd_hosts
    fail_msg: >-
      The role creates a cluster only if the group {{ vipd_group }} has a host that is not a witness, and if it can tell
      that no host is in a cluster. No response from: {{ vipd_hosts | difference(vipd_responding) | join(', ') }}
    quiet: true
  when: vipd_members | length == 0

- name: Choose the host that runs the cluster's commands
  ansible.builtin.set_fact:
    vipd_member: "{{ (vipd_members + vipd_hosts | select('in', ansible_play_batch) | list) | first }}"

- name: Create the cluster
  ansible.builtin.command: vipctl init --profile {{ vipd_profile }}
  when: vipd_members | length == 0 and inventory_hostname == vipd_member
  changed_when: true

- name: Join the cluster
  when: inventory_hostname != vipd_member and (vipd_status.stdout | from_json).cluster is not defined
  block:
    # The token of `vipctl witness` cannot be exchanged for the cluster secret.
    - name: Create a single-use token
      ansible.builtin.command: vipctl {{ 'witness' if vipd_witness | bool else 'token' }} --ttl 10m
      delegate_to: "{{ vipd_member }}"
      register: vipd_token
      changed_when: true
      failed_when: false
      no_log: true

    # no_log above would hide the error.
    - name: Report why there is no token
      ansible.builtin.fail:
        msg: "{{ vipd_token.stderr }}"
      when: vipd_token.rc | default(0) != 0

    # The token stays valid until it is used, so it must not appear in the output of a verbose run.
    - name: Redeem the token
      ansible.builtin.command:
        cmd: vipctl join - --timeout 2m
        stdin: "{{ vipd_token.stdout | default('') | regex_search('vipd1-\\S+') }}"
      throttle: 1
      register: vipd_joined
      changed_when: true
      failed_when: false
      no_log: true

    - name: Report why the node did not join
      ansible.builtin.fail:
        msg: "{{ vipd_joined.stderr }}"
      when: vipd_joined.rc | default(0) != 0
