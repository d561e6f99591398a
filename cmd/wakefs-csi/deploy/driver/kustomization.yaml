# The CSI driver. It needs the Secret "cluster"; docs/KUBERNETES.md has the steps.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: wakefs-csi
resources:
  - namespace.yaml
  - class.yaml
  - keeper.yaml
  - mount.yaml
  - driver.yaml
  - controller.yaml
  - rbac.yaml
images:
  - name: wakefs-csi
    newName: localhost/wakefs-csi
    newTag: dev
