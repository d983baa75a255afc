# Apply after the hunt has completed. This Job fails unless the merged result is clean.
apiVersion: batch/v1
kind: Job
metadata:
  name: fencepost-merge
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: merge
          image: registry.example/fencepost:0.2.0
          command: [sh, -c, exec fencepost merge shard-*.json --json hunt.json --save findings]
          workingDir: /results
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: results, mountPath: /results }
      volumes:
        - name: results
          persistentVolumeClaim: { claimName: fencepost-results }
