# kubectl apply -k deploy/kubernetes-replicated
# All of ../kubernetes, its settings included, with a StatefulSet in the place of the Deployment.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

namespace: tocsin

resources:
  - ../kubernetes
  - statefulset.yaml
  - service.yaml
  - networkpolicy.yaml

patches:
  - patch: |-
      $patch: delete
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: tocsin
        namespace: tocsin

images:
  - name: tocsin
    newName: registry.example.com/tocsin
    newTag: 0.11.0
