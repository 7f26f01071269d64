# Alerts for Verdict's coordinator groups and participants. Each runbook_url is the path of a page in the package.
# The rules use the metric names of OTEL_METRICS_EXPORTER=prometheus, and expect one job for each group or service.
# See docs/reference/telemetry.md for how to export the metrics.
groups:
  - name: verdict
    rules:
      - alert: VerdictNoLeader
        # A replica that is down reports no value instead of 0, so this rule covers every group that reported within the last day.
        expr: >-
          group by (job) (last_over_time(verdict_raft_leading[1d]))
          unless group by (job) (verdict_raft_leading == 1)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Group {{ $labels.job }} has no leader. It cannot decide transactions, and prepared branches keep their locks."
          runbook_url: docs/operate/runbooks/no-leader.md

      - alert: VerdictUnwatched
        expr: absent(verdict_raft_leading)
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus has no metrics from any replica under the expected names, so the other Verdict alerts are unreliable."
          runbook_url: docs/operate/runbooks/no-metrics.md

      - alert: VerdictReplicaSilent
        expr: sum by (job) (verdict_raft_followers_silent) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The leader of {{ $labels.job }} gets no response from {{ $value }} of its replicas. The group may not survive another failure."
          runbook_url: docs/operate/runbooks/replica-silent.md

      # A peer that reports the metric itself is running. One that is down fires VerdictReplicaSilent instead.
      - alert: VerdictLinkBroken
        expr: >-
          max by (job, verdict_server, verdict_peer) (verdict_server_peer_silence) > 5
          and on (job, verdict_peer) label_replace(group by (job, verdict_server) (verdict_server_peer_silence), "verdict_peer", "$1", "verdict_server", "(.+)")
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The server {{ $labels.verdict_server }} of {{ $labels.job }} does not hear {{ $labels.verdict_peer }}, although both are running. The group may not survive another failure."
          runbook_url: docs/operate/runbooks/broken-link.md

      # The server tries again every minute, so this rule ignores a short outage of the folder. With max_over_time, a restart does not reset the alert.
      - alert: VerdictBackupFailing
        expr: max by (job, verdict_server) (max_over_time(verdict_server_backup_failing[5m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The scheduled backups of the server {{ $labels.verdict_server }} of {{ $labels.job }} fail or are overdue."
          runbook_url: docs/operate/runbooks/backup-failing.md

      # Every running instance reports this metric, even if it is 0. The rule covers every service that reported within the last day.
      - alert: VerdictServiceDown
        expr: >-
          group by (verdict_participant) (last_over_time(verdict_participant_in_doubt[1d]))
          unless group by (verdict_participant) (verdict_participant_in_doubt)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No instance of {{ $labels.verdict_participant }} reports metrics. The service has stopped or hangs, or Prometheus cannot reach it."
          runbook_url: docs/operate/runbooks/service-down.md

      - alert: VerdictServiceCutOff
        expr: max by (job, verdict_participant) (verdict_participant_check_failing{verdict_check="nats"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "An instance of {{ $labels.verdict_participant }} has lost its connection to NATS, or lacks a NATS permission."
          runbook_url: docs/operate/runbooks/service-down.md

      - alert: VerdictDatabaseUnusable
        expr: max by (job, verdict_participant) (verdict_participant_check_failing{verdict_check="database"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "An instance of {{ $labels.verdict_participant }} cannot use its database, or the database does not answer in time."
          runbook_url: docs/operate/runbooks/database-unusable.md

      # The next four rules have the thresholds of `verdict status`. A business refusal has no error type in this metric.
      - alert: VerdictOldAnchor
        expr: max by (job, verdict_participant) (verdict_participant_check_failing{verdict_check="anchors"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The database server of {{ $labels.verdict_participant }} has an old prepared transaction of serializable transactions. verdict status names its service, for verdict service recover."
          runbook_url: docs/operate/runbooks/in-doubt.md

      - alert: VerdictTransactionsFailing
        expr: >-
          (sum by (verdict_participant) (increase(verdict_client_results_total{verdict_participant!="", error_type!=""}[5m])) >= 3)
          / sum by (verdict_participant) (increase(verdict_client_results_total[5m])) >= 0.05 < 0.25
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the transactions with {{ $labels.verdict_participant }} fail for a reason other than a business refusal."
          runbook_url: docs/operate/runbooks/transactions-failing.md

      - alert: VerdictTransactionsFailing
        expr: >-
          (sum by (verdict_participant) (increase(verdict_client_results_total{verdict_participant!="", error_type!=""}[5m])) >= 3)
          / sum by (verdict_participant) (increase(verdict_client_results_total[5m])) >= 0.25
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the transactions with {{ $labels.verdict_participant }} fail for a reason other than a business refusal."
          runbook_url: docs/operate/runbooks/transactions-failing.md

      - alert: VerdictClientsFailing
        expr: >-
          (sum by (job) (increase(verdict_client_results_total{verdict_participant="", error_type!=""}[5m])) >= 3)
          / sum by (job) (increase(verdict_client_transaction_duration_count[5m])) >= 0.05 < 0.25
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the transactions of {{ $labels.job }} are in doubt, or fail for a reason that names no service."
          runbook_url: docs/operate/runbooks/transactions-failing.md

      - alert: VerdictClientsFailing
        expr: >-
          (sum by (job) (increase(verdict_client_results_total{verdict_participant="", error_type!=""}[5m])) >= 3)
          / sum by (job) (increase(verdict_client_transaction_duration_count[5m])) >= 0.25
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the transactions of {{ $labels.job }} are in doubt, or fail for a reason that names no service."
          runbook_url: docs/operate/runbooks/transactions-failing.md

      - alert: VerdictLockTimeouts
        expr: sum by (job) (increase(verdict_client_lock_timeouts_total[5m])) >= 3
        labels: { severity: warning }
        annotations:
          summary: "Processes of {{ $labels.job }} keep timing out while they wait for a lock."
          runbook_url: docs/operate/runbooks/lock-timeouts.md

      - alert: VerdictHazard
        expr: sum by (job) (verdict_coordinator_hazards_open) > 0
        labels: { severity: critical }
        annotations:
          summary: "A participant's data contradicts an outcome of group {{ $labels.job }} (transactions: {{ $value }}). An operator must correct the data."
          runbook_url: docs/operate/runbooks/hazard.md

      - alert: VerdictNotSettled
        expr: max by (job) (verdict_coordinator_in_doubt_age) > 300
        labels: { severity: critical }
        annotations:
          summary: "A transaction of {{ $labels.job }} was decided {{ $value | humanizeDuration }} ago, and a participant has not acknowledged it."
          runbook_url: docs/operate/runbooks/not-settled.md

      - alert: VerdictInDoubt
        expr: max by (job, verdict_participant) (verdict_participant_in_doubt_age) > 300
        labels: { severity: critical }
        annotations:
          summary: "A prepared branch of {{ $labels.verdict_participant }} has waited {{ $value | humanizeDuration }} for its outcome and is holding locks."
          runbook_url: docs/operate/runbooks/in-doubt.md

      - alert: VerdictOverdue
        expr: sum by (job) (verdict_coordinator_troubles{verdict_trouble="overdue"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Participants report prepared branches that get no outcome from group {{ $labels.job }} (branches: {{ $value }})."
          runbook_url: docs/operate/runbooks/in-doubt.md

      # Uses max instead of sum, because all instances of a service count the rows of the same table.
      - alert: VerdictCallFailed
        expr: max by (job, verdict_participant) (verdict_participant_calls_failed) > 0
        labels: { severity: warning }
        annotations:
          summary: "Deferred calls of {{ $labels.verdict_participant }} have failed permanently and need an operator (calls: {{ $value }})."
          runbook_url: docs/operate/runbooks/call-failed.md

      - alert: VerdictCallRetried
        expr: max by (job, verdict_participant) (verdict_participant_calls_failing_attempts) >= 8
        labels: { severity: warning }
        annotations:
          summary: "A deferred call of {{ $labels.verdict_participant }} has failed {{ $value }} times, and is still being retried."
          runbook_url: docs/operate/runbooks/call-retried.md

      - alert: VerdictCallsWait
        expr: max by (job, verdict_participant) (verdict_participant_calls_due_age) > 600
        labels: { severity: warning }
        annotations:
          summary: "A deferred call of {{ $labels.verdict_participant }} has been due for {{ $value | humanizeDuration }}, and no instance has run it."
          runbook_url: docs/operate/runbooks/calls-waiting.md

      # Both the service and the group report a stuck branch. These rules read both, because one of them may not export metrics.
      - alert: VerdictQuarantined
        expr: >-
          sum by (job) (verdict_participant_troubles{verdict_trouble="quarantined"}
          or verdict_coordinator_troubles{verdict_trouble="quarantined"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} reports a branch in quarantine, because its database has failed over or was restored."
          runbook_url: docs/operate/runbooks/quarantined.md

      - alert: VerdictFailing
        expr: >-
          sum by (job) (verdict_participant_troubles{verdict_trouble="failing"}
          or verdict_coordinator_troubles{verdict_trouble="failing"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} reports a database that refuses to commit or roll back a branch. Its disk may be full, or a privilege may be missing."
          runbook_url: docs/operate/runbooks/failing.md

      - alert: VerdictPoisoned
        # Uses max_over_time, because a poisoned transaction may not be counted between two attempts.
        expr: >-
          sum by (job) (max_over_time(verdict_participant_troubles{verdict_trouble="poisoned"}[10m])
          or max_over_time(verdict_coordinator_troubles{verdict_trouble="poisoned"}[10m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} reports a transaction that throws an error every time it is processed. The error is in the log."
          runbook_url: docs/operate/runbooks/poisoned.md

      # The second part of these two rules finds what happened before the first scrape of a series.
      - alert: VerdictDataAtRisk
        expr: >-
          sum by (job, verdict_warning) (increase(verdict_warnings_total[1h]) > 0
          or (verdict_warnings_total unless last_over_time(verdict_warnings_total[1h] offset 1h))) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has caused the warning {{ $labels.verdict_warning }}, which can mean wrong data or lost work."
          runbook_url: docs/operate/runbooks/data-at-risk.md

      - alert: VerdictLimitMet
        expr: sum by (job, verdict_limit) (rate(verdict_limit_refusals_total[5m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} keeps refusing requests that exceed its limit {{ $labels.verdict_limit }}."
          runbook_url: docs/operate/runbooks/limit-reached.md

      - alert: VerdictUnusableMessages
        expr: sum by (job, verdict_sender) (rate(verdict_messages_unusable_total[5m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} keeps dropping messages from {{ $labels.verdict_sender }} that it cannot use."
          runbook_url: docs/operate/runbooks/unusable-messages.md
