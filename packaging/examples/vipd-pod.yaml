# A static pod for hosts on which you cannot install packages. It depends on kubelet and the container runtime, which can fail too.
# Use it only in a cluster whose servers all run kubelet already. In a new cluster, kubelet starts on the other servers only after
# they have joined through the VIP, so vipd would never reach quorum.
#
# On each control plane node, load the container image, give /etc/vipd/vipd.yaml a `cluster` section, and save this file as
# /etc/kubernetes/manifests/vipd.yaml. Run vipctl with `crictl exec`. Scripts and the HTTP listener do not work in the pod, which
# has no shell and cannot switch users.
apiVersion: v1
kind: Pod
metadata: {name: vipd, namespace: kube-system}
spec:
  hostNetwork: true
  priorityClassName: system-node-critical
  containers:
  - name: vipd
    image: vipd:latest # the name under which the release image loads; change it if you use a registry
    imagePullPolicy: IfNotPresent
    securityContext:
      capabilities: {drop: [ALL], add: [NET_ADMIN, NET_RAW, SYS_NICE]}
    volumeMounts:
    - {name: config, mountPath: /etc/vipd, readOnly: true}
    - {name: data, mountPath: /var/lib/vipd}
    - {name: run, mountPath: /run/vipd}
  volumes:
  - {name: config, hostPath: {path: /etc/vipd}}
  - {name: data, hostPath: {path: /var/lib/vipd, type: DirectoryOrCreate}}
  - {name: run, hostPath: {path: /run/vipd, type: DirectoryOrCreate}}
