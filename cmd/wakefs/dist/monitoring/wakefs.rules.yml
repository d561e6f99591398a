# Alerts for Prometheus: add this file to its rule_files, and a job called wakefs that scrapes the
# --metrics addresses of all nodes. Severity page means act now; ticket means act this week.
groups:
  - name: wakefs
    rules:
      - alert: WakefsDown
        expr: up{job="wakefs"} == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          description: The node has exited, hangs or is unreachable. With three or more nodes the others continue, but may not survive another failure.
          runbook: docs/OPERATING.md#what-fails
      - alert: WakefsNotReady
        expr: wakefs_ready == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is running but not ready"
          description: It has no leader, its mount hangs, it cannot write its raft log, or it is still starting. /readyz at the same address gives the reason.
          runbook: docs/OPERATING.md#monitoring
      - alert: WakefsFull
        expr: min(wakefs_free_bytes) < 1e9
        for: 1m
        labels: {severity: page}
        annotations:
          summary: Only {{ $value | humanize1024 }}B are free
          description: Writes will soon fail with "No space left on device". Delete files, or add disks or a node.
          runbook: docs/OPERATING.md#disks
      - alert: WakefsNotWritable
        expr: max(wakefs_writable) == 0 and min(wakefs_free_bytes) >= 1e9
        for: 2m
        labels: {severity: page}
        annotations:
          summary: No new data can be stored because too few disks are available
          description: Programs that write get "Input/output error". `wakefs status` and `wakefs node list` say which disks are missing; bring them back, or replace them.
          runbook: docs/BACKUP.md#what-is-lost-and-what-to-do
      - alert: WakefsUnreadable
        expr: max(wakefs_unreadable_stripes) > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: Some files cannot be read because more disks are missing than parity covers
          description: Reattach the disks; replacing them loses data. `wakefs status` shows whether data is permanently lost, and `wakefs fsck` lists the files.
          runbook: docs/BACKUP.md#what-is-lost-and-what-to-do
      - alert: WakefsMetadataStopped
        expr: wakefs_metadata_stopped == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot write its metadata any more"
          description: The disk of its data directory has failed; see its log. Restart the node after the repair. Other nodes continue, but may not survive another failure.
          runbook: docs/BACKUP.md#what-is-lost-and-what-to-do
      - alert: WakefsWritesStalled
        expr: wakefs_writes_stalled_seconds > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "The writes of {{ $labels.instance }} do not advance"
          description: Programs that write there hang. `wakefs status` says what they wait for.
          runbook: docs/OPERATING.md#when-writes-or-a-stop-wait
      - alert: WakefsDataDeleted
        expr: wakefs_data_deleted == 1
        labels: {severity: page}
        annotations:
          summary: The data directory of {{ $labels.instance }} was deleted while the node runs
          description: Its metadata will be lost when it exits. Do not stop it; on a single node copy the files out of the mount first.
          runbook: docs/BACKUP.md#what-is-lost-and-what-to-do
      - alert: WakefsMetadataDiskFull
        expr: wakefs_data_free_bytes < 512e6
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The data directory of {{ $labels.instance }} has {{ $value | humanize1024 }}B left
          description: Below 64 MiB it hands the leadership to a voter with more room. If there is none, no files can be created, even if the data disks have space.
          runbook: docs/TROUBLESHOOTING.md#errors-that-programs-get
      - alert: WakefsSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(wakefs_mount_request_seconds_bucket{op="flush"}[5m]))) > 1
        for: 15m
        labels: {severity: page}
        annotations:
          summary: The 99th percentile of close is {{ $value | humanizeDuration }} on {{ $labels.instance }}
          description: A disk or the network is slow. `wakefs status` on each node shows slow disks, including that of the data directory.
          runbook: docs/OPERATING.md#what-fails
      - alert: WakefsDiskFailed
        expr: wakefs_disk_failed == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.disk }} of {{ $labels.instance }} cannot be used"
          description: Its data is rebuilt on the others, if there are enough. Bring it back, or replace it.
          runbook: docs/OPERATING.md#replacing-a-disk
      - alert: WakefsDiskSlow
        expr: wakefs_disk_latency_seconds > 0.25
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: A write to {{ $labels.disk }} of {{ $labels.instance }} takes {{ $value | humanizeDuration }}
          description: It gets no new data while others are much faster. It may be about to fail, or something else uses it.
          runbook: docs/OPERATING.md#replacing-a-disk
      - alert: WakefsNotCopied
        expr: wakefs_metadata_copy_seconds > 6 * 3600
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: The data disks of {{ $labels.instance }} have no copy of the metadata of the last {{ $value | humanizeDuration }}
          description: If the disk of the data directory is lost now, `wakefs restore` restores an older state. The node's log gives the reason; usually the disks are nearly full.
          runbook: docs/BACKUP.md#copies-of-the-metadata
      - alert: WakefsMountSlow
        expr: sum by (mount) (rate(wakefs_mount_waited_seconds_total[10m])) > 0.1
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: Changes wait for the mount {{ $labels.mount }}
          description: Its link is slow or its machine is busy, so invalidating its cache delays other mounts. `wakefs status` shows by how much.
          runbook: docs/OPERATING.md#what-fails
      - alert: WakefsMetadataDamaged
        expr: wakefs_metadata_violations > 0
        labels: {severity: page}
        annotations:
          summary: The metadata is inconsistent in {{ $value }} places
          description: Files may have lost their names. `wakefs fsck` lists the faults, and `wakefs fsck --repair` repairs them.
          runbook: docs/OPERATING.md#checking-the-metadata
      - alert: WakefsMetadataDiffered
        expr: increase(wakefs_metadata_differences_total[1d]) > 0
        labels: {severity: ticket}
        annotations:
          summary: A node's metadata differed from that of the others
          description: The log of {{ $labels.instance }} names the node. Run `wakefs fsck` to see that it was replaced, and check that machine's memory and disk.
          runbook: docs/OPERATING.md#checking-the-metadata
      - alert: WakefsNotRepaired
        expr: max(wakefs_degraded_stripes) > 0
        for: 6h
        labels: {severity: ticket}
        annotations:
          summary: Stripes have been degraded for six hours
          description: There are too few disks to rebuild it on, or rebuilding does not keep up. `wakefs status` estimates the remaining time.
          runbook: docs/OPERATING.md#what-fails
      - alert: WakefsUnderprotected
        expr: max(wakefs_below_target_bytes) > 0
        for: 6h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize1024 }}B have had less protection than was asked for, for six hours"
          description: A disk or a node is missing, or moving the data does not keep up. `wakefs protect` shows what the data survives, and what is left to move.
          runbook: docs/OPERATING.md#reaching-the-target
      - alert: WakefsProtectionStalled
        expr: max(wakefs_protection_stalled) == 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: There is too little space to protect the data
          description: Some data stays below the target until there is more. `wakefs status` says which disks to add, and where.
          runbook: docs/OPERATING.md#reaching-the-target
      - alert: WakefsOffsiteLate
        # An old point is no fault, because an idle file system makes no new ones.
        expr: max(wakefs_offsite_waiting_seconds) >= 4 * max(wakefs_offsite_interval_seconds)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: >-
            Changes have waited {{ $value | humanizeDuration }} for the off-site copy, which has
            {{ with query "max(wakefs_offsite_point_age_seconds)" -}}
            a newest point that is {{ . | first | value | humanizeDuration }} old
            {{- else }}no point yet{{ end }}
          description: They are lost if the site is. `wakefs offsite status` shows the error or the progress.
          runbook: docs/OPERATING.md#alerts-of-the-off-site-copy
      - alert: WakefsOffsiteLocked
        expr: max(wakefs_offsite_info{state="locked"}) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The off-site copy has stopped, because its settings cannot be decrypted
          description: It gets no new points, and serves no reads. Run `wakefs offsite set --recovery FILE` with its recovery file.
          runbook: docs/OPERATING.md#alerts-of-the-off-site-copy
      - alert: WakefsOffsiteOnly
        expr: max(wakefs_offsite_only_stripes) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} stripes are only in the off-site bucket"
          description: They are not lost, but are read from the bucket until the disks are refilled. `wakefs offsite status` shows the refill.
          runbook: docs/OPERATING.md#alerts-of-the-off-site-copy
      - alert: WakefsFullInAWeek
        # A two-day window and one day of history keep an initial import from looking like a trend.
        expr: min(predict_linear(wakefs_free_bytes[2d], 7 * 86400)) < 0 and count(wakefs_free_bytes offset 1d)
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: At this rate the disks are full within a week
          description: Delete files, or add disks or nodes.
          runbook: docs/OPERATING.md#disks
      - alert: WakefsDeadLetters
        expr: max by (trigger) (wakefs_trigger_dead_letters) > 0 # whichever node leads
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.trigger }} has given up on {{ $value }} events"
          description: All attempts have failed. `wakefs function files NAME` shows why; fix the cause, then `wakefs function retry NAME`.
          runbook: docs/TROUBLESHOOTING.md#functions
      - alert: WakefsBacklog
        expr: max by (trigger) (wakefs_trigger_backlog) > 100
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.trigger }} has had more than 100 events waiting for half an hour, now {{ $value }}"
          description: The function does not keep up, is disabled, or has reached its limit.
          runbook: docs/TROUBLESHOOTING.md#functions
