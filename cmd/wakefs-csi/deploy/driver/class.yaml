apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: csi.wakefs.github.io
spec:
  attachRequired: false
  # Otherwise kubelet may change the group of every file in a volume that other pods share.
  fsGroupPolicy: None
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: wakefs
provisioner: csi.wakefs.github.io
allowVolumeExpansion: true
reclaimPolicy: Delete
