# Holds each machine's FUSE connection while its mount restarts.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: keeper
spec:
  # If the keeper and the mount are down at once, the pods of the machine lose their volumes.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app: wakefs-keeper}
  template:
    metadata:
      labels: {app: wakefs-keeper}
    spec:
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      nodeSelector: {kubernetes.io/os: linux}
      tolerations: [{operator: Exists}]
      containers:
        - name: keeper
          image: wakefs-csi
          # The next mount may have to wait for its image, and for five minutes of back-off.
          command: [wakefs, keep, /keeper/keeper.sock, --timeout=30m]
          securityContext:
            # The keeper admits only a mount with its own user ID.
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: keeper, mountPath: /keeper}
      volumes:
        - name: keeper
          hostPath: {path: /run/wakefs-csi, type: DirectoryOrCreate}
