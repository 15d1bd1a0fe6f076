# SPDX-License-Identifier: Apache-2.0
# Three voters and two workers; see docs/how-to/run-in-containers.md. Create the Secret first:
#
#   openssl rand -hex 32 | kubectl create secret generic nervix-cluster --from-file=secret=/dev/stdin
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - voters.yaml
  - workers.yaml
  - services.yaml
  - policies.yaml
patches:
  - path: node.yaml
    target: {kind: StatefulSet}
configMapGenerator:
  - name: nervix
    literals:
      - NERVIXD_SEEDS=nervix-0.nervix,nervix-1.nervix,nervix-2.nervix
      - NERVIXD_FAILURE_TIMEOUT=2s # allows for the fsync latency of network disks
