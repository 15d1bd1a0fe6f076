# SPDX-License-Identifier: Apache-2.0
# Recovers from a lost quorum; not part of the kustomization. Scale both StatefulSets to 0 first,
# and set the image and the claim of the surviving voter.
apiVersion: batch/v1
kind: Job
metadata:
  name: nervix-reform
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: reform
          image: nervix
          imagePullPolicy: IfNotPresent
          args: [nervixd, reform, --data=/data]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-nervix-0}
