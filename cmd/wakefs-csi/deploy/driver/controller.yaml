# Creates, enlarges and deletes volumes, with the mount and the credentials of its machine.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: controller
spec:
  replicas: 1
  selector:
    matchLabels: {app: wakefs-controller}
  template:
    metadata:
      labels: {app: wakefs-controller}
    spec:
      serviceAccountName: controller
      priorityClassName: system-cluster-critical
      nodeSelector: {kubernetes.io/os: linux}
      containers:
        - name: controller
          image: wakefs-csi
          command:
            - wakefs-csi
            - --endpoint=/csi/csi.sock
            - --mount=/mnt/fs
            - --cluster=$(ADDRESS)
            - --state=/state
          env:
            - name: ADDRESS
              valueFrom:
                secretKeyRef: {name: cluster, key: address}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: csi, mountPath: /csi}
            - {name: mnt, mountPath: /mnt, mountPropagation: HostToContainer}
            - {name: state, mountPath: /state, readOnly: true}
        - name: provisioner
          image: registry.k8s.io/sig-storage/csi-provisioner:v5.2.0
          # Deleting a volume removes each of its files, which can take long.
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=5m]
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: csi, mountPath: /csi}
        - name: resizer
          image: registry.k8s.io/sig-storage/csi-resizer:v1.13.2
          # Volumes grow while they are in use, so the resizer need not watch pods.
          args: [--csi-address=/csi/csi.sock, --leader-election, --handle-volume-inuse-error=false]
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: csi, mountPath: /csi}
      volumes:
        - name: csi
          emptyDir: {}
        - name: mnt
          hostPath: {path: /var/lib/wakefs-csi/mnt, type: DirectoryOrCreate}
        - name: state
          hostPath: {path: /var/lib/wakefs-csi/state, type: DirectoryOrCreate}
