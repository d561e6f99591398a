apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: shared
spec:
  storageClassName: wakefs
  accessModes: [ReadWriteMany]
  resources:
    requests: {storage: 1Gi}
