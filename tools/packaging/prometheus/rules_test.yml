# promtool test rules: each fault lasts from minute 30 to minute 59.  The alert must be
# silent when the fault begins, fire while it lasts, and resolve afterwards.
rule_files: [../helm/monitoring/veristore.rules.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{instance="a",job="veristore"}', values: 1x29 0x29 1x59}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreDown}
      - eval_time: 55m
        alertname: VeriStoreDown
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, job: "veristore"}
            exp_annotations: {summary: "The daemon on a does not respond."}
      - {eval_time: 90m, alertname: VeriStoreDown}

  - interval: 1m
    input_series:
      - {series: 'veristore_state{instance="a",state="unavailable"}', values: 0x29 1x29 0x59}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreUnavailable}
      - eval_time: 55m
        alertname: VeriStoreUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, state: "unavailable"}
            exp_annotations: {summary: "a cannot serve files."}
      - {eval_time: 90m, alertname: VeriStoreUnavailable}

  - interval: 1m
    input_series:
      - {series: 'veristore_state{instance="a",state="read-only"}', values: 1x119}
      - {series: 'veristore_attention{instance="a"}', values: 0x29 1x29 0x59}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreFull}
      - eval_time: 55m
        alertname: VeriStoreFull
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, state: "read-only"}
            exp_annotations:
              summary: "Writes on a fail: it is out of space, or has lost a lock or queued changes."
      - {eval_time: 90m, alertname: VeriStoreFull}

  - interval: 1m
    input_series:
      - {series: 'veristore_state{instance="a",state="degraded"}', values: 0x29 1x29 0x59}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreDegraded}
      - eval_time: 55m
        alertname: VeriStoreDegraded
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, state: "degraded"}
            exp_annotations: {summary: "a reports a problem; its status page says what to do."}
      - {eval_time: 90m, alertname: VeriStoreDegraded}

  - interval: 1m
    input_series:
      - {series: 'veristore_peer_up{instance="a",peer="3"}', values: 1x29 0x29 1x59}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStorePeerUnreachable}
      - eval_time: 55m
        alertname: VeriStorePeerUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, peer: "3"}
            exp_annotations: {summary: "a cannot reach node 3."}
      - {eval_time: 90m, alertname: VeriStorePeerUnreachable}

  - interval: 1m
    input_series:
      - {series: 'veristore_peer_behind{instance="a",peer="3"}', values: 0x29 1x29 0x59}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStorePeerBehind}
      - eval_time: 55m
        alertname: VeriStorePeerBehind
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, peer: "3"}
            exp_annotations: {summary: "Node 3 is behind the leader, as seen from a."}
      - {eval_time: 90m, alertname: VeriStorePeerBehind}

  - interval: 1m
    input_series:
      - {series: 'veristore_elections_total{instance="a"}', values: 1x29 2+1x29 31x59}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreFrequentElections}
      - eval_time: 55m
        alertname: VeriStoreFrequentElections
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "a saw more than four elections in 15 minutes."}
      - {eval_time: 90m, alertname: VeriStoreFrequentElections}

  - interval: 1m
    input_series:
      - {series: 'veristore_damaged_items{instance="a"}', values: 0x29 2x29 0x59}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreDamage}
      - eval_time: 55m
        alertname: VeriStoreDamage
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "a has damaged data that has not been repaired."}
      - {eval_time: 90m, alertname: VeriStoreDamage}

  - interval: 1m
    input_series:
      - {series: 'veristore_free_bytes{instance="a"}', values: 11x29 9x29 11x59}
      - {series: 'veristore_used_bytes{instance="a"}', values: 90x119}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreSpaceLow}
      - eval_time: 55m
        alertname: VeriStoreSpaceLow
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Less than 10% of the space on a is free."}
      - {eval_time: 90m, alertname: VeriStoreSpaceLow}

  - interval: 1m
    input_series:
      - {series: 'veristore_fsync_p99_seconds{instance="a"}', values: 0.4x29 0.6x29 0.4x59}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreSlowDisk}
      - eval_time: 55m
        alertname: VeriStoreSlowDisk
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Syncs on a take longer than 500 ms."}
      - {eval_time: 90m, alertname: VeriStoreSlowDisk}

  - interval: 1m
    input_series:
      - {series: 'veristore_scrub_finished_timestamp_seconds{instance="a"}', values: -1300000x59 3600x59}
      - {series: 'veristore_uptime_seconds{instance="a"}', values: 84600+60x119}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreScrubOverdue}
      - eval_time: 55m
        alertname: VeriStoreScrubOverdue
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "a has not finished a scrub in 14 days."}
      - {eval_time: 90m, alertname: VeriStoreScrubOverdue}

  - interval: 1m
    input_series:
      - {series: 'veristore_certificate_expiry_timestamp_seconds{instance="a"}', values: 2593800x59 9000000x59}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreCertificateExpiring}
      - eval_time: 55m
        alertname: VeriStoreCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "The certificate or CA of a expires within 30 days."}
      - {eval_time: 90m, alertname: VeriStoreCertificateExpiring}

  - interval: 1m
    input_series:
      - {series: 'veristore_certificate_expiry_timestamp_seconds{instance="a"}', values: 261000x59 9000000x59}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreCertificateCritical}
      - eval_time: 55m
        alertname: VeriStoreCertificateCritical
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "The certificate or CA of a has expired or expires within 3 days."}
      - {eval_time: 90m, alertname: VeriStoreCertificateCritical}

  - interval: 1m
    input_series:
      - {series: 'veristore_snapshot_schedule_failing{instance="a"}', values: 0x29 1x29 0x59}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreSnapshotScheduleFailing}
      - eval_time: 55m
        alertname: VeriStoreSnapshotScheduleFailing
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "A scheduled snapshot is missing on a."}
      - {eval_time: 90m, alertname: VeriStoreSnapshotScheduleFailing}

  - interval: 1m
    input_series:
      - {series: 'veristore_backup_overdue{instance="a"}', values: 0x29 1x29 0x59}
      - {series: 'veristore_backup_failing{instance="b"}', values: 0x29 1x29 0x59}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreBackupMissing}
      - eval_time: 55m
        alertname: VeriStoreBackupMissing
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "The scheduled backup of a has failed or is overdue."}
          - exp_labels: {severity: warning, instance: b}
            exp_annotations: {summary: "The scheduled backup of b has failed or is overdue."}
      - {eval_time: 90m, alertname: VeriStoreBackupMissing}

  - interval: 1m
    input_series:
      - {series: 'veristore_volume_used_bytes{instance="a",volume="db"}', values: 89x29 90x29 10x59}
      - {series: 'veristore_volume_used_bytes{instance="b",volume="db"}', values: 89x29 90x29 10x59}
      - {series: 'veristore_volume_size_bytes{instance="a",volume="db"}', values: 100x119}
      - {series: 'veristore_volume_size_bytes{instance="b",volume="db"}', values: 100x119}
      - {series: 'veristore_volume_files{instance="a",volume="db"}', values: 1000x119}
      - {series: 'veristore_volume_files{instance="a",volume="ci"}', values: 1x29 19x29 1x59}
      - {series: 'veristore_volume_max_files{instance="a",volume="ci"}', values: 20x119}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreVolumeNearlyFull}
      - eval_time: 55m
        alertname: VeriStoreVolumeNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, volume: ci}
            exp_annotations: {summary: "Volume ci has used 90% of its size or of its files."}
          - exp_labels: {severity: warning, volume: db}
            exp_annotations: {summary: "Volume db has used 90% of its size or of its files."}
      - {eval_time: 90m, alertname: VeriStoreVolumeNearlyFull}

  - interval: 1m
    input_series:
      - {series: 'veristore_tier_backup_overdue{instance="a"}', values: 0x29 1x29 0x59}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreMetadataBackupOverdue}
      - eval_time: 55m
        alertname: VeriStoreMetadataBackupOverdue
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "The bucket of a has no recent metadata backup."}
      - {eval_time: 90m, alertname: VeriStoreMetadataBackupOverdue}

  - interval: 1m
    input_series:
      - {series: 'veristore_served_unanswered_recalls_total{instance="a"}', values: 0x29 0+5x29 145x59}
    alert_rule_test:
      - {eval_time: 30m, alertname: VeriStoreClientsDelayWriters}
      - eval_time: 55m
        alertname: VeriStoreClientsDelayWriters
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Writers keep waiting for clients of a that do not answer."}
      - {eval_time: 90m, alertname: VeriStoreClientsDelayWriters}
