# A static pod for hosts on which you cannot install packages. Save it as /etc/kubernetes/manifests/vipd.yaml on each
# control plane node. The pod reads the host's /etc/vipd/vipd.yaml.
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
