# SPDX-License-Identifier: Apache-2.0
# node.yaml adds what voters and workers have in common.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: nervix-worker
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: nervix, app.kubernetes.io/component: worker}
  template:
    metadata:
      labels: {app.kubernetes.io/name: nervix, app.kubernetes.io/component: worker}
    spec:
      containers:
        - name: nervixd
          env:
            - {name: NERVIXD_ROLE, value: worker}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: nervix, app.kubernetes.io/component: worker}
