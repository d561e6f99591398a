apiVersion: v1
kind: Pod
metadata:
  name: reader
spec:
  securityContext: {runAsUser: 2000, runAsGroup: 2000}
  containers:
    - name: reader
      image: localhost/busybox:dev
      workingDir: /shared
      volumeMounts:
        - {name: shared, mountPath: /shared}
  volumes:
    - name: shared
      persistentVolumeClaim: {claimName: shared, readOnly: true}
