# Binds folders of each machine's mount into its pods.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: driver
spec:
  selector:
    matchLabels: {app: wakefs-driver}
  template:
    metadata:
      labels: {app: wakefs-driver}
    spec:
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      nodeSelector: {kubernetes.io/os: linux}
      tolerations: [{operator: Exists}]
      containers:
        - name: driver
          image: wakefs-csi
          command:
            - wakefs-csi
            - --endpoint=/csi/csi.sock
            - --mount=/mnt/fs
            - --node-id=$(MACHINE)
          env:
            - name: MACHINE
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
          securityContext: {privileged: true}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: csi, mountPath: /csi}
            - {name: mnt, mountPath: /mnt, mountPropagation: HostToContainer}
            - {name: pods, mountPath: /var/lib/kubelet/pods, mountPropagation: Bidirectional}
        - name: registrar
          image: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.13.0
          args:
            - --csi-address=/csi/csi.sock
            - --kubelet-registration-path=/var/lib/kubelet/plugins/csi.wakefs.github.io/csi.sock
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: csi, mountPath: /csi}
            - {name: registration, mountPath: /registration}
      volumes:
        - name: csi
          hostPath: {path: /var/lib/kubelet/plugins/csi.wakefs.github.io, type: DirectoryOrCreate}
        - name: mnt
          hostPath: {path: /var/lib/wakefs-csi/mnt, type: DirectoryOrCreate}
        - name: pods
          hostPath: {path: /var/lib/kubelet/pods, type: Directory}
        - name: registration
          hostPath: {path: /var/lib/kubelet/plugins_registry, type: Directory}
