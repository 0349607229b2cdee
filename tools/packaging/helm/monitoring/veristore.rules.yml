# Prometheus alert rules for VeriStore.  The scrape job must be named "veristore".
groups:
  - name: veristore
    rules:
      - alert: VeriStoreDown
        expr: up{job="veristore"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The daemon on {{ $labels.instance }} does not respond."

      - alert: VeriStoreUnavailable
        expr: veristore_state{state="unavailable"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot serve files."

      - alert: VeriStoreFull
        expr: veristore_state{state="read-only"} == 1 and ignoring (state) veristore_attention == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Writes on {{ $labels.instance }} fail: it is out of space, or has lost a lock or queued changes."

      - alert: VeriStoreDegraded
        expr: veristore_state{state="degraded"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports a problem; its status page says what to do."

      - alert: VeriStorePeerUnreachable
        expr: veristore_peer_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach node {{ $labels.peer }}."

      - alert: VeriStorePeerBehind
        expr: veristore_peer_behind == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.peer }} is behind the leader, as seen from {{ $labels.instance }}."

      - alert: VeriStoreFrequentElections
        expr: increase(veristore_elections_total[15m]) > 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} saw more than four elections in 15 minutes."

      - alert: VeriStoreDamage
        expr: veristore_damaged_items > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has damaged data that has not been repaired."

      - alert: VeriStoreSpaceLow
        expr: veristore_free_bytes / (veristore_free_bytes + veristore_used_bytes) < 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Less than 10% of the space on {{ $labels.instance }} is free."

      # Every member has these figures, and one alert is enough.
      - alert: VeriStoreVolumeNearlyFull
        expr: >-
          max without (instance) (veristore_volume_used_bytes / veristore_volume_size_bytes) >= 0.9
          or max without (instance) (veristore_volume_files / veristore_volume_max_files) >= 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Volume {{ $labels.volume }} has used 90% of its size or of its files."

      - alert: VeriStoreSlowDisk
        expr: veristore_fsync_p99_seconds > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Syncs on {{ $labels.instance }} take longer than 500 ms."

      - alert: VeriStoreScrubOverdue
        expr: time() - veristore_scrub_finished_timestamp_seconds > 14 * 86400 and veristore_uptime_seconds > 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not finished a scrub in 14 days."

      - alert: VeriStoreSnapshotScheduleFailing
        expr: veristore_snapshot_schedule_failing == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A scheduled snapshot is missing on {{ $labels.instance }}."

      - alert: VeriStoreBackupMissing
        expr: veristore_backup_overdue == 1 or veristore_backup_failing == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The scheduled backup of {{ $labels.instance }} has failed or is overdue."

      - alert: VeriStoreMetadataBackupOverdue
        expr: veristore_tier_backup_overdue == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The bucket of {{ $labels.instance }} has no recent metadata backup."

      - alert: VeriStoreClientsDelayWriters
        expr: increase(veristore_served_unanswered_recalls_total[10m]) > 20
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Writers keep waiting for clients of {{ $labels.instance }} that do not answer."

      - alert: VeriStoreCertificateExpiring
        expr: veristore_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate or CA of {{ $labels.instance }} expires within 30 days."

      - alert: VeriStoreCertificateCritical
        expr: veristore_certificate_expiry_timestamp_seconds - time() < 3 * 86400
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The certificate or CA of {{ $labels.instance }} has expired or expires within 3 days."
