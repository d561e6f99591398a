# Three wakefs nodes. docs/KUBERNETES.md has the steps.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: wakefs
resources: [nodes.yaml]
images:
  - name: wakefs-csi
    newName: localhost/wakefs-csi
    newTag: dev
