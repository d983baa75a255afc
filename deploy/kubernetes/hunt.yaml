apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: fencepost-results
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  name: fencepost-hunt
spec:
  completionMode: Indexed
  completions: 8 # Must equal SHARDS.
  parallelism: 8
  backoffLimit: 16
  # A replacement pod starts only after its predecessor has stopped writing.
  podReplacementPolicy: Failed
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions: [{ type: DisruptionTarget, status: "True" }]
      # Bad input and internal errors are deterministic, so a retry cannot help.
      - action: FailJob
        onExitCodes: { operator: In, values: [2, 70] }
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: hunt
          image: registry.example/fencepost:0.2.0
          args: [--lock, etcd, --fence, token, --seeds, "1000000"]
          env:
            - { name: SHARDS, value: "8" }
          command:
            - sh
            - -c
            - |
              shard=$((JOB_COMPLETION_INDEX + 1))
              fencepost hunt "$@" --shard "$shard/$SHARDS" --json "shard-$shard.json" --resume &
              # Forward an eviction, so that the hunt stores its progress.
              trap 'kill $!; wait $!; exit 130' TERM
              wait $!
              code=$?
              # A finding (1) or an inconclusive shard (5) is a result, which `merge` judges.
              case $code in 1 | 5) ;; *) exit $code ;; esac
            - hunt
          workingDir: /results
          resources:
            limits: { cpu: "2", memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: results, mountPath: /results }
      volumes:
        - name: results
          persistentVolumeClaim: { claimName: fencepost-results }
