# The alerts that need to know what a release should have. JOB stands for the job of its nodes.
nodes:
  # A pod that is Pending has no address, and so no series `up`.
  - alert: ArakoonNodesAbsent
    expr: absent(up{job="JOB"})
    for: 2m
    labels:
      severity: critical
    annotations:
      summary: "Prometheus finds no node of JOB."
      description: Run kubectl describe on the StatefulSet and its pods.
proxies:
  - alert: ArakoonServiceDown
    expr: absent(arakoon_proxy_has_master{job="proxy/JOB"} == 1)
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: "No proxy of JOB leads to a master, so applications cannot use the Service."
      description: Check the pods of the proxies, and their logs.
  - alert: ArakoonProxyDown
    expr: up{job="proxy/JOB"} == 0 or arakoon_proxy_has_master{job="proxy/JOB"} == 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "The proxy {{ $labels.instance }} does not run, or reaches no master."
      description: Check its pod and its log.
backup:
  # It also fires if the backup has never run. The nodes' metric covers a backup without a probe.
  - alert: ArakoonBackupNotSaving
    expr: >-
      absent(arakoon_backup_ready{job="backup/JOB"} == 1)
      unless on () time() - arakoon_backup_timestamp_seconds{job="JOB"} < 120
    for: 2m
    labels:
      severity: critical
    annotations:
      summary: "The backup of JOB saves nothing."
      description: Check the pod of the backup, and its log.
