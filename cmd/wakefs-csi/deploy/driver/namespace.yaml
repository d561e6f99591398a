apiVersion: v1
kind: Namespace
metadata:
  name: wakefs-csi
  labels: {pod-security.kubernetes.io/enforce: privileged}
