# SPDX-License-Identifier: Apache-2.0
# Hourly backups to S3. The Secret nervix-backup must define BACKUP_URL and the AWS_* variables.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: sidecar.yaml
