# The package with the repository's keys and URL, so that hosts get new ones as an ordinary upgrade. packaging/repository
# builds it.
name: vipd-archive-keyring
arch: all
platform: linux
version: ${VERSION}
version_schema: none
section: misc
priority: optional
maintainer: ${MAINTAINER}
license: Apache-2.0
description: |
  signing keys and URL of the vipd repository
  With this package, apt and dnf find new versions of vipd and verify their
  signatures.
rpm:
  buildhost: localhost
contents:
- {src: vipd.gpg, dst: /usr/share/keyrings/vipd.gpg, file_info: {mode: 0644}, packager: deb}
- {src: vipd.sources, dst: /etc/apt/sources.list.d/vipd.sources, type: config, file_info: {mode: 0644}, packager: deb}
- {src: vipd.asc, dst: /etc/pki/rpm-gpg/RPM-GPG-KEY-vipd, file_info: {mode: 0644}, packager: rpm}
- {src: vipd.repo, dst: /etc/yum.repos.d/vipd.repo, type: config|noreplace, file_info: {mode: 0644}, packager: rpm}
