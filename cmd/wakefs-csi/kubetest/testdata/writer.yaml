# Writes numbered records until /tmp/stop exists, and prints the number of each. It fails at the
# first error. "open" is written through one descriptor, and "closed" is opened for each record.
apiVersion: v1
kind: Pod
metadata:
  name: writer
spec:
  restartPolicy: Never
  securityContext: {runAsUser: 1000, runAsGroup: 1000}
  containers:
    - name: writer
      image: localhost/busybox:dev
      workingDir: /shared
      command:
        - sh
        - -ec
        - |
          set -o pipefail
          n=0
          until [ -e /tmp/stop ]; do
            n=$((n + 1))
            echo $n
            echo $n >> closed
            mkdir next
            mv next folder-$n
            echo $n >&2
            sleep 0.02
          done | cat >> open
      volumeMounts:
        - {name: shared, mountPath: /shared}
        - {name: tmp, mountPath: /tmp}
  volumes:
    - name: shared
      persistentVolumeClaim: {claimName: shared}
    - name: tmp
      emptyDir: {}
