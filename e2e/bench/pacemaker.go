package main

import (
	"context"
	"fmt"
	"strings"
	"syscall"
)

// pacemaker runs Pacemaker and Corosync with an IPaddr2 resource, and with the power fencing that its manual requires. A
// portblock resource tickles the clients. It starts after the address, so it adds no downtime.
type pacemaker struct{}

const corosyncConfig = `totem {
  version: 2
  cluster_name: lab
  crypto_cipher: aes256
  crypto_hash: sha256
}
logging {
  to_stderr: yes
}
quorum {
  provider: corosync_votequorum
}
nodelist {
%s}
`

const pacemakerResources = `<resources>
  <primitive id="power" class="stonith" type="fence_lab">
    <instance_attributes id="power-attributes">
      <nvpair id="power-hosts" name="pcmk_host_list" value="node1 node2 node3"/>
    </instance_attributes>
  </primitive>
  <group id="web">
    <meta_attributes id="web-meta">
      <nvpair id="web-stickiness" name="resource-stickiness" value="100"/>
    </meta_attributes>
    <primitive id="address" class="ocf" provider="heartbeat" type="IPaddr2">
      <instance_attributes id="address-attributes">
        <nvpair id="address-ip" name="ip" value="%[1]s"/>
        <nvpair id="address-netmask" name="cidr_netmask" value="24"/>
      </instance_attributes>
      <operations>
        <op id="address-monitor" name="monitor" interval="10s"/>
      </operations>
    </primitive>
    <primitive id="tickle" class="ocf" provider="heartbeat" type="portblock">
      <instance_attributes id="tickle-attributes">
        <nvpair id="tickle-action" name="action" value="unblock"/>
        <nvpair id="tickle-ip" name="ip" value="%[1]s"/>
        <nvpair id="tickle-protocol" name="protocol" value="tcp"/>
        <nvpair id="tickle-port" name="portno" value="%[2]d"/>
        <nvpair id="tickle-dir" name="tickle_dir" value="/run/common-storage"/>
      </instance_attributes>
      <operations>
        <op id="tickle-monitor" name="monitor" interval="10s"/>
      </operations>
    </primitive>
  </group>
</resources>
`

// repairPortblock makes the machine's copy of the agent recognize its own rule. iptables 1.8.9 lists the protocol by number,
// but resource-agents 4.12 looks for the name. With that pair, which Debian 12 has, a port stays blocked when the VIP returns.
const repairPortblock = `sed -i 's/"^DROP${w}${1}/"^DROP${w}[tcp6]*/' /usr/lib/ocf/resource.d/heartbeat/portblock`

// fenceAgent operates the lab's power switch; see [cluster.servePowerSwitch].
const fenceAgent = `#!/bin/sh
while IFS== read -r key value; do
  case $key in action) action=$value ;; port | plug) host=$value ;; esac
done
case $action in
metadata)
  echo '<resource-agent name="fence_lab"><parameters><parameter name="port"/></parameters>'
  echo '<actions><action name="off"/><action name="reboot"/></actions></resource-agent>' ;;
off | reboot)
  touch /run/power-off/$host
  while [ -e /run/power-off/$host ]; do sleep 0.02; done ;;
esac
`

func (pacemaker) daemon() string { return "corosync" }

func (pacemaker) files(int) map[string]string {
	var nodes string
	for host := 1; host <= defaultHosts; host++ {
		nodes += fmt.Sprintf("  node {\n    name: node%[1]d\n    nodeid: %[1]d\n    ring0_addr: %[2]s\n  }\n",
			host, hostAddress(host))
	}
	return map[string]string{
		"/etc/corosync/corosync.conf":  fmt.Sprintf(corosyncConfig, nodes),
		"/etc/corosync/authkey":        strings.Repeat("a key that is used only in the lab\n", 4),
		"/etc/pacemaker/resources.xml": fmt.Sprintf(pacemakerResources, vip, echoPort),
		"/usr/sbin/fence_lab":          fenceAgent,
	}
}

func (pacemaker) start(ctx context.Context, m *machine) error {
	if err := m.run(ctx, repairPortblock); err != nil {
		return err
	}
	return m.spawn(ctx, "sh", "-c", "mkdir -p /run/resource-agents; corosync -f & pacemakerd && kill $!")
}

func (pacemaker) bootstrap(ctx context.Context, c *cluster) error {
	first := c.machines[0]
	if err := c.retry(ctx, func() error { return first.run(ctx, "crmadmin --dc_lookup --timeout 1s") }); err != nil {
		return err
	}
	return first.run(ctx, "cibadmin --replace --scope resources --xml-file /etc/pacemaker/resources.xml")
}

func (pacemaker) stop(_ context.Context, m *machine) error {
	return m.signalOldest("pacemakerd", syscall.SIGTERM) // The start script then stops Corosync.
}

func (pacemaker) move(ctx context.Context, from, to *machine) error {
	return from.run(ctx, "crm_resource --resource web --move --node "+to.Name)
}

func (pacemaker) undoMove(ctx context.Context, from *machine) error {
	return from.run(ctx, "crm_resource --resource web --clear")
}

func (pacemaker) ready(ctx context.Context, _ *cluster, holder *machine) error {
	if err := holder.expect(ctx, "crm_mon --one-shot", "Online: [ node1 node2 node3 ]"); err != nil {
		return err
	}
	return holder.expect(ctx, "crmadmin --timeout 1s --status $(crmadmin --timeout 1s --quiet --dc_lookup)", "S_IDLE")
}
