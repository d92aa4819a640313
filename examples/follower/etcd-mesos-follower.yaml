# A static pod that backs up kubeadm's etcd. See docs/any-etcd.md.
apiVersion: v1
kind: Pod
metadata:
  name: etcd-mesos-follower
  namespace: kube-system
  labels:
    component: etcd-mesos-follower
spec:
  # etcd listens on the host's loopback, and the pod network may be down together with the control plane.
  hostNetwork: true
  priorityClassName: system-node-critical
  # Only kube-apiserver turns the class into a number.
  priority: 2000001000
  containers:
    - name: follower
      # To use a registry, name it here, and remove the pull policy.
      image: etcd-mesos
      imagePullPolicy: Never
      args: [backup, follow, --config, /etc/etcd-backup, --state-dir, /var/lib/etcd-mesos-follower]
      # These save memory. On a host, the etcd-mesos command sets the same.
      env:
        - { name: NODE_OPTIONS, value: --max-semi-space-size=1 }
        - { name: MALLOC_MMAP_THRESHOLD_, value: '131072' }
      resources:
        requests: { cpu: 100m, memory: 256Mi }
        # The page cache counts too, so a test restore cannot push out etcd's.
        limits: { cpu: '1', memory: 1Gi }
      # The probes must match `listen` and `port` in follower.json. The defaults and 0.0.0.0 do.
      # This one asks only the process. A restart does not help when etcd or the storage fails.
      livenessProbe:
        httpGet: { host: 127.0.0.1, port: 23410, path: /v1/liveness }
        initialDelaySeconds: 30
        timeoutSeconds: 15
        failureThreshold: 8
      # The pod is ready while the follower is healthy.
      readinessProbe:
        httpGet: { host: 127.0.0.1, port: 23410, path: /v1/health }
        timeoutSeconds: 15
      securityContext:
        # Only root can read kubeadm's keys.
        runAsUser: 0
        runAsGroup: 0
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: { drop: [ALL] }
        seccompProfile: { type: RuntimeDefault }
      volumeMounts:
        - { name: config, mountPath: /etc/etcd-backup, readOnly: true }
        - { name: state, mountPath: /var/lib/etcd-mesos-follower }
        - { name: cacert, mountPath: /etc/kubernetes/pki/etcd/ca.crt, readOnly: true }
        - { name: cert, mountPath: /etc/kubernetes/pki/etcd/healthcheck-client.crt, readOnly: true }
        - { name: key, mountPath: /etc/kubernetes/pki/etcd/healthcheck-client.key, readOnly: true }
        # - { name: archive, mountPath: /mnt/archive, mountPropagation: HostToContainer }
  volumes:
    - { name: config, hostPath: { path: /etc/etcd-backup, type: Directory } }
    - { name: state, hostPath: { path: /var/lib/etcd-mesos-follower, type: DirectoryOrCreate } }
    # Single files, because their directory also has the CA's key. kubeadm renews them in place, which the pod sees.
    # If you replace them with new files, restart the pod.
    - { name: cacert, hostPath: { path: /etc/kubernetes/pki/etcd/ca.crt, type: File } }
    - { name: cert, hostPath: { path: /etc/kubernetes/pki/etcd/healthcheck-client.crt, type: File } }
    - { name: key, hostPath: { path: /etc/kubernetes/pki/etcd/healthcheck-client.key, type: File } }
    # If a backup location is a directory, uncomment both lines named archive. The directory must belong to root.
    # - { name: archive, hostPath: { path: /mnt/archive, type: Directory } }
