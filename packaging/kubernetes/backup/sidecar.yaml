# SPDX-License-Identifier: Apache-2.0
# The command runs beside each voter, and acts only while that node is the leader.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: nervix
spec:
  template:
    spec:
      containers:
        - name: backup
          image: nervix
          imagePullPolicy: IfNotPresent
          args: [nervix, backup, cluster, "--output=$(BACKUP_URL)", --every=1h]
          envFrom:
            - secretRef: {name: nervix-backup}
          resources:
            requests: {cpu: 10m, memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data, readOnly: true}
            - {name: tmp, mountPath: /tmp}
