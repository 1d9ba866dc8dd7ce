# kubectl apply -k deploy/kubernetes
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

namespace: tocsin

resources:
  - namespace.yaml
  - serviceaccount.yaml
  - deployment.yaml
  - service.yaml
  - poddisruptionbudget.yaml
  - networkpolicy.yaml
  # Only where the Prometheus operator is installed:
  # - servicemonitor.yaml

# The name gets a hash of the contents, so a change of a setting replaces the pods, one by one.
configMapGenerator:
  - name: tocsin
    envs:
      - tocsin.env

images:
  - name: tocsin
    newName: registry.example.com/tocsin
    newTag: 0.11.0
