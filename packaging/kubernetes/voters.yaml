# SPDX-License-Identifier: Apache-2.0
# node.yaml adds what voters and workers have in common.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: nervix
spec:
  replicas: 3
  selector:
    matchLabels: {app.kubernetes.io/name: nervix, app.kubernetes.io/component: voter}
  template:
    metadata:
      labels: {app.kubernetes.io/name: nervix, app.kubernetes.io/component: voter}
    spec:
      containers:
        - name: nervixd
          env:
            - {name: NERVIXD_ROLE, value: voter}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: nervix, app.kubernetes.io/component: voter}
