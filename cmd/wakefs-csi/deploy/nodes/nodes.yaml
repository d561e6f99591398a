apiVersion: v1
kind: Namespace
metadata:
  name: wakefs
  labels: {pod-security.kubernetes.io/enforce: baseline}
---
# Gives each node a name that outlives its pod's address, such as wakefs-0.nodes.wakefs.svc.
apiVersion: v1
kind: Service
metadata:
  name: nodes
spec:
  clusterIP: None
  # A node is not ready before it has found a quorum by these names.
  publishNotReadyAddresses: true
  selector: {app: wakefs}
  ports:
    - {name: wakefs, port: 7400}
    - {name: metrics, port: 9400}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: wakefs
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: wakefs}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: wakefs
spec:
  replicas: 3
  serviceName: nodes
  # After a full stop, the first node cannot become ready alone.
  podManagementPolicy: Parallel
  # A node is ready before the shards that it has missed are rebuilt, so a rolling update would stop
  # the next one too early. Delete the pods one at a time instead, as docs/KUBERNETES.md says.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app: wakefs}
  template:
    metadata:
      labels: {app: wakefs}
    spec:
      automountServiceAccountToken: false
      # wakefs would take the variables of a Service named wakefs-… for settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 130
      securityContext:
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: wakefs}
      containers:
        - name: node
          image: wakefs-csi
          # wakefs-0 creates the file system, but only while no tokens show that one exists.
          command:
            - sh
            - -ec
            - |
              if [ "$POD" != wakefs-0 ]; then
                export WAKEFS_JOIN="wakefs-0.$DOMAIN:7400"
              elif [ -e /tokens/wakefs-0 ]; then
                export WAKEFS_JOIN="wakefs-1.$DOMAIN:7400"
              elif [ -n "$(ls /tokens)" ] && [ ! -e "$WAKEFS_DATA/trust.json" ]; then
                echo "wakefs-0 has lost its data; add a token for it to the Secret tokens" >&2
                exit 1
              fi
              exec wakefs up
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - {name: DOMAIN, value: "nodes.$(NAMESPACE).svc"}
            - {name: WAKEFS_ADVERTISE, value: "$(POD).$(DOMAIN):7400"}
            - {name: WAKEFS_LISTEN, value: "0.0.0.0:7400"}
            - {name: WAKEFS_METRICS, value: "0.0.0.0:9400"}
            - {name: WAKEFS_TOKEN_FILE, value: "/tokens/$(POD)"}
            - {name: WAKEFS_DATA, value: /data/node}
            - {name: WAKEFS_DISK, value: /disk/shards}
          readinessProbe:
            httpGet: {path: /readyz, port: 9400}
            periodSeconds: 5
            timeoutSeconds: 3
          resources:
            requests: {cpu: 100m, memory: 512Mi}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: disk, mountPath: /disk}
            - {name: tokens, mountPath: /tokens, readOnly: true}
      volumes:
        - name: tokens
          secret: {secretName: tokens, optional: true, defaultMode: 0400}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
    - metadata: {name: disk}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
