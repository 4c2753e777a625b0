- name: Install the package from a repository
  ansible.builtin.package:
    name: vipd
  when: vipd_package | length == 0

- name: Install the package from a file
  when: vipd_package | length > 0
  vars:
    vipd_cached_package: /var/cache/vipd/{{ vipd_package | basename }}
  block:
    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ vipd_package }}"
        dest: "{{ vipd_cached_package | dirname }}/"
        mode: "0644"

    - name: Install the .deb
      ansible.builtin.apt:
        deb: "{{ vipd_cached_package }}"
      when: vipd_package.endswith('.deb')

    - name: Install the .rpm
      ansible.builtin.dnf:
        name: "{{ vipd_cached_package }}"
        disable_gpg_check: true  # Releases sign the list of checksums, not each package.
      when: vipd_package.endswith('.rpm')
