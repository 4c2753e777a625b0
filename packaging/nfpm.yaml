# The configuration of nfpm for the .deb and the .rpm. packaging/build puts their files into bin/root.
name: vipd
arch: ${ARCH}
platform: linux
version: ${VERSION}
version_schema: none
section: net
priority: optional
maintainer: ${MAINTAINER}
license: Apache-2.0
description: |
  virtual IP failover without split brain
  vipd keeps virtual IP addresses available on a cluster of Linux hosts, and is
  an alternative to keepalived. The hosts use Raft to choose the holder of each
  address. A quorum lease, enforced by the kernel, ensures that two hosts never
  serve the same address.
rpm:
  buildhost: localhost # The default is the real host name, which would make the build irreproducible.
overrides:
  deb:
    depends: [passwd]
    recommends: [nftables, curl]
    scripts:
      postinstall: packaging/deb/postinst
      preremove: packaging/deb/prerm
      postremove: packaging/deb/postrm
  rpm:
    depends: [/usr/sbin/useradd]
    scripts:
      postinstall: packaging/rpm/post
      preremove: packaging/rpm/preun
      postremove: packaging/rpm/postun
contents:
- {src: bin/root/usr, dst: /usr, type: tree}
- {src: ../sbin/vipctl, dst: /usr/bin/vipctl, type: symlink, packager: deb}
- {src: packaging/needrestart.conf, dst: /etc/needrestart/conf.d/vipd.conf, type: config|noreplace, file_info: {mode: 0644}}
- {src: bin/root/changelog.gz, dst: /usr/share/doc/vipd/changelog.gz, packager: deb}
- {src: bin/root/copyright, dst: /usr/share/doc/vipd/copyright, packager: deb}
- {src: bin/root/lintian-overrides, dst: /usr/share/lintian/overrides/vipd, packager: deb}
# The package has no node file. If the host already had one, dpkg would prompt, and unattended installations would fail.
- {dst: /etc/vipd, type: dir, file_info: {mode: 0755}}
- {dst: /etc/vipd/scripts, type: dir, file_info: {mode: 0755}}
