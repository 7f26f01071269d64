# promtool test rules rules.test.yaml
# Checks each alert with a case in which it fires and a case in which it does not.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: a group without a leader, among others
    interval: 1m
    input_series:
      - series: 'verdict_raft_leading{job="main", verdict_replica="n1"}'
        values: "1x10 0x20"
      - series: 'verdict_raft_leading{job="main", verdict_replica="n2"}'
        values: "0x10 0x20"
      - series: 'verdict_raft_leading{job="other", verdict_replica="n1"}'
        values: "1x10 0x20"
      - series: 'verdict_raft_leading{job="other", verdict_replica="n2"}'
        values: "0x10 1x20"
    alert_rule_test:
      - eval_time: 10m
        alertname: VerdictNoLeader
        exp_alerts: []
      - eval_time: 11m
        alertname: VerdictNoLeader
        exp_alerts: []
      - eval_time: 13m
        alertname: VerdictNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, job: main }
            exp_annotations:
              summary: "Group main has no leader. It cannot decide transactions, and prepared branches keep their locks."
              runbook_url: docs/operate/runbooks/no-leader.md
  - name: a group whose replicas are all down reports nothing, and has no leader
    interval: 1m
    input_series:
      - series: 'verdict_raft_leading{job="main", verdict_replica="n1"}'
        values: "1x10 stale"
      - series: 'verdict_raft_leading{job="main", verdict_replica="n2"}'
        values: "0x10 stale"
    alert_rule_test:
      - eval_time: 10m
        alertname: VerdictNoLeader
        exp_alerts: []
      - eval_time: 13m
        alertname: VerdictNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, job: main }
            exp_annotations:
              summary: "Group main has no leader. It cannot decide transactions, and prepared branches keep their locks."
              runbook_url: docs/operate/runbooks/no-leader.md
      - eval_time: 12h
        alertname: VerdictNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, job: main }
            exp_annotations:
              summary: "Group main has no leader. It cannot decide transactions, and prepared branches keep their locks."
              runbook_url: docs/operate/runbooks/no-leader.md
      - eval_time: 15m
        alertname: VerdictUnwatched
        exp_alerts: []
      - eval_time: 30m
        alertname: VerdictUnwatched
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: "Prometheus has no metrics from any replica under the expected names, so the other Verdict alerts are unreliable."
              runbook_url: docs/operate/runbooks/no-metrics.md
  - name: a silent replica; one that is back within minutes raises no alarm
    interval: 1m
    input_series:
      - series: 'verdict_raft_followers_silent{job="main", verdict_replica="n1"}'
        values: "0x5 1x20"
      - series: 'verdict_raft_followers_silent{job="main", verdict_replica="n2"}'
        values: "0x25"
      - series: 'verdict_raft_followers_silent{job="other", verdict_replica="n1"}'
        values: "0x5 1x3 0x20"
    alert_rule_test:
      - eval_time: 9m
        alertname: VerdictReplicaSilent
        exp_alerts: []
      - eval_time: 12m
        alertname: VerdictReplicaSilent
        exp_alerts:
          - exp_labels: { severity: critical, job: main }
            exp_annotations:
              summary: "The leader of main gets no response from 1 of its replicas. The group may not survive another failure."
              runbook_url: docs/operate/runbooks/replica-silent.md
  - name: a broken link between running servers; a server that is down is no broken link
    interval: 1m
    input_series:
      - series: 'verdict_server_peer_silence{job="main", verdict_server="a", verdict_peer="b"}'
        values: "0x10 60+60x10"
      - series: 'verdict_server_peer_silence{job="main", verdict_server="a", verdict_peer="c"}'
        values: "0x2 60+60x18"
      - series: 'verdict_server_peer_silence{job="main", verdict_server="b", verdict_peer="a"}'
        values: "0x21"
      - series: 'verdict_server_peer_silence{job="main", verdict_server="c", verdict_peer="a"}'
        values: "0x2 stale"
    alert_rule_test:
      - eval_time: 9m
        alertname: VerdictLinkBroken
        exp_alerts: []
      - eval_time: 13m
        alertname: VerdictLinkBroken
        exp_alerts:
          - exp_labels: { severity: warning, job: main, verdict_server: a, verdict_peer: b }
            exp_annotations:
              summary: "The server a of main does not hear b, although both are running. The group may not survive another failure."
              runbook_url: docs/operate/runbooks/broken-link.md
  - name: a hazard, until an operator has resolved it
    interval: 1m
    input_series:
      - series: 'verdict_coordinator_hazards_open{job="main", verdict_replica="n1"}'
        values: "0x5 2x5 0x5"
    alert_rule_test:
      - eval_time: 5m
        alertname: VerdictHazard
        exp_alerts: []
      - eval_time: 7m
        alertname: VerdictHazard
        exp_alerts:
          - exp_labels: { severity: critical, job: main }
            exp_annotations:
              summary: "A participant's data contradicts an outcome of group main (transactions: 2). An operator must correct the data."
              runbook_url: docs/operate/runbooks/hazard.md
      - eval_time: 13m
        alertname: VerdictHazard
        exp_alerts: []
  - name: an outcome that is not acknowledged, and one that soon is
    interval: 1m
    input_series:
      - series: 'verdict_coordinator_in_doubt_age{job="main", verdict_replica="n1"}'
        values: "0+60x20"
      - series: 'verdict_coordinator_in_doubt_age{job="other", verdict_replica="n1"}'
        values: "0 60 120 0x20"
    alert_rule_test:
      - eval_time: 5m
        alertname: VerdictNotSettled
        exp_alerts: []
      - eval_time: 7m
        alertname: VerdictNotSettled
        exp_alerts:
          - exp_labels: { severity: critical, job: main }
            exp_annotations:
              summary: "A transaction of main was decided 7m 0s ago, and a participant has not acknowledged it."
              runbook_url: docs/operate/runbooks/not-settled.md
  - name: a branch that waits for its outcome
    interval: 1m
    input_series:
      - series: 'verdict_participant_in_doubt_age{job="pay", verdict_participant="payments"}'
        values: "0+60x20"
      - series: 'verdict_participant_in_doubt_age{job="stock", verdict_participant="inventory"}'
        values: "0 60 120 0x20"
    alert_rule_test:
      - eval_time: 5m
        alertname: VerdictInDoubt
        exp_alerts: []
      - eval_time: 7m
        alertname: VerdictInDoubt
        exp_alerts:
          - exp_labels: { severity: critical, job: pay, verdict_participant: payments }
            exp_annotations:
              summary: "A prepared branch of payments has waited 7m 0s for its outcome and is holding locks."
              runbook_url: docs/operate/runbooks/in-doubt.md
  - name: deferred calls that have failed, or that no instance runs
    interval: 1m
    input_series:
      - series: 'verdict_participant_calls_failed{job="mail", instance="a", verdict_participant="mailer"}'
        values: "0x5 2x20"
      - series: 'verdict_participant_calls_failed{job="mail", instance="b", verdict_participant="mailer"}'
        values: "0x5 2x20"
      - series: 'verdict_participant_calls_due_age{job="mail", instance="a", verdict_participant="mailer"}'
        values: "0+60x20"
      - series: 'verdict_participant_calls_due_age{job="stock", instance="a", verdict_participant="inventory"}'
        values: "0 60 120 0x20"
    alert_rule_test:
      - eval_time: 5m
        alertname: VerdictCallFailed
        exp_alerts: []
      - eval_time: 6m
        alertname: VerdictCallFailed
        exp_alerts:
          - exp_labels: { severity: warning, job: mail, verdict_participant: mailer }
            exp_annotations:
              summary: "Deferred calls of mailer have failed permanently and need an operator (calls: 2)."
              runbook_url: docs/operate/runbooks/call-failed.md
      - eval_time: 10m
        alertname: VerdictCallsWait
        exp_alerts: []
      - eval_time: 12m
        alertname: VerdictCallsWait
        exp_alerts:
          - exp_labels: { severity: warning, job: mail, verdict_participant: mailer }
            exp_annotations:
              summary: "A deferred call of mailer has been due for 12m 0s, and no instance has run it."
              runbook_url: docs/operate/runbooks/calls-waiting.md
  - name: branches that participants report as overdue
    interval: 1m
    input_series:
      - series: 'verdict_coordinator_troubles{job="main", verdict_replica="n1", verdict_trouble="overdue"}'
        values: "0x5 3x20"
      - series: 'verdict_coordinator_troubles{job="other", verdict_replica="n1", verdict_trouble="overdue"}'
        values: "0x5 3x3 0x20"
      - series: 'verdict_coordinator_troubles{job="third", verdict_replica="n1", verdict_trouble="failing"}'
        values: "1x25"
    alert_rule_test:
      - eval_time: 9m
        alertname: VerdictOverdue
        exp_alerts: []
      - eval_time: 12m
        alertname: VerdictOverdue
        exp_alerts:
          - exp_labels: { severity: critical, job: main }
            exp_annotations:
              summary: "Participants report prepared branches that get no outcome from group main (branches: 3)."
              runbook_url: docs/operate/runbooks/in-doubt.md
  - name: a branch that is quarantined, reported by its service and by the group
    interval: 1m
    input_series:
      - series: 'verdict_participant_troubles{job="pay", verdict_participant="payments", verdict_trouble="quarantined"}'
        values: "0x5 1x20"
      - series: 'verdict_coordinator_troubles{job="main", verdict_replica="n1", verdict_trouble="quarantined"}'
        values: "0x5 1x20"
      - series: 'verdict_participant_troubles{job="stock", verdict_participant="payments", verdict_trouble="quarantined"}'
        values: "0x5 1x3 0x20"
      - series: 'verdict_participant_troubles{job="third", verdict_participant="payments", verdict_trouble="failing"}'
        values: "1x25"
    alert_rule_test:
      - eval_time: 9m
        alertname: VerdictQuarantined
        exp_alerts: []
      - eval_time: 12m
        alertname: VerdictQuarantined
        exp_alerts:
          - exp_labels: { severity: critical, job: main }
            exp_annotations:
              summary: "main reports a branch in quarantine, because its database has failed over or was restored."
              runbook_url: docs/operate/runbooks/quarantined.md
          - exp_labels: { severity: critical, job: pay }
            exp_annotations:
              summary: "pay reports a branch in quarantine, because its database has failed over or was restored."
              runbook_url: docs/operate/runbooks/quarantined.md
  - name: a branch that is failing, reported by its service and by the group
    interval: 1m
    input_series:
      - series: 'verdict_participant_troubles{job="pay", verdict_participant="payments", verdict_trouble="failing"}'
        values: "0x5 1x20"
      - series: 'verdict_coordinator_troubles{job="main", verdict_replica="n1", verdict_trouble="failing"}'
        values: "0x5 1x20"
      - series: 'verdict_participant_troubles{job="stock", verdict_participant="payments", verdict_trouble="failing"}'
        values: "0x5 1x3 0x20"
      - series: 'verdict_participant_troubles{job="third", verdict_participant="payments", verdict_trouble="quarantined"}'
        values: "1x25"
    alert_rule_test:
      - eval_time: 9m
        alertname: VerdictFailing
        exp_alerts: []
      - eval_time: 12m
        alertname: VerdictFailing
        exp_alerts:
          - exp_labels: { severity: critical, job: main }
            exp_annotations:
              summary: "main reports a database that refuses to commit or roll back a branch. Its disk may be full, or a privilege may be missing."
              runbook_url: docs/operate/runbooks/failing.md
          - exp_labels: { severity: critical, job: pay }
            exp_annotations:
              summary: "pay reports a database that refuses to commit or roll back a branch. Its disk may be full, or a privilege may be missing."
              runbook_url: docs/operate/runbooks/failing.md
  - name: a poisoned transaction, also between two attempts
    interval: 1m
    input_series:
      - series: 'verdict_participant_troubles{job="pay", verdict_participant="payments", verdict_trouble="poisoned"}'
        values: "0x5 1 0x20"
      - series: 'verdict_coordinator_troubles{job="main", verdict_replica="n1", verdict_trouble="poisoned"}'
        values: "0x25"
      - series: 'verdict_coordinator_troubles{job="main", verdict_replica="n1", verdict_trouble="failing"}'
        values: "1x25"
    alert_rule_test:
      - eval_time: 5m
        alertname: VerdictPoisoned
        exp_alerts: []
      - eval_time: 9m
        alertname: VerdictPoisoned
        exp_alerts:
          - exp_labels: { severity: critical, job: pay }
            exp_annotations:
              summary: "pay reports a transaction that throws an error every time it is processed. The error is in the log."
              runbook_url: docs/operate/runbooks/poisoned.md
      - eval_time: 20m
        alertname: VerdictPoisoned
        exp_alerts: []
  - name: a limit that is reached repeatedly, and one that was reached once
    interval: 1m
    input_series:
      - series: 'verdict_limit_refusals_total{job="main", verdict_replica="n1", verdict_limit="maxUnderway"}'
        values: "0x5 1+10x20"
      - series: 'verdict_limit_refusals_total{job="shop", verdict_limit="maxPayloadBytes"}'
        values: "0x5 7x20"
    alert_rule_test:
      - eval_time: 10m
        alertname: VerdictLimitMet
        exp_alerts: []
      - eval_time: 18m
        alertname: VerdictLimitMet
        exp_alerts:
          - exp_labels: { severity: warning, job: main, verdict_limit: maxUnderway }
            exp_annotations:
              summary: "main keeps refusing requests that exceed its limit maxUnderway."
              runbook_url: docs/operate/runbooks/limit-reached.md
  - name: messages that cannot be used, and a single one
    interval: 1m
    input_series:
      - series: 'verdict_messages_unusable_total{job="main", verdict_replica="n1", verdict_sender="payments"}'
        values: "0x5 1+1x20"
      - series: 'verdict_messages_unusable_total{job="main", verdict_replica="n1", verdict_sender="orders"}'
        values: "0x5 1x20"
    alert_rule_test:
      - eval_time: 10m
        alertname: VerdictUnusableMessages
        exp_alerts: []
      - eval_time: 18m
        alertname: VerdictUnusableMessages
        exp_alerts:
          - exp_labels: { severity: warning, job: main, verdict_sender: payments }
            exp_annotations:
              summary: "main keeps dropping messages from payments that it cannot use."
              runbook_url: docs/operate/runbooks/unusable-messages.md
  - name: a service whose last instance is gone, beside one that has lost one of two
    interval: 1m
    input_series:
      - series: 'verdict_participant_in_doubt{job="orders", instance="a", verdict_participant="orders"}'
        values: "0x5 stale"
      - series: 'verdict_participant_in_doubt{job="payments", instance="a", verdict_participant="payments"}'
        values: "0x5 stale"
      - series: 'verdict_participant_in_doubt{job="payments", instance="b", verdict_participant="payments"}'
        values: "0x15"
    alert_rule_test:
      - eval_time: 6m
        alertname: VerdictServiceDown
        exp_alerts: []
      - eval_time: 8m
        alertname: VerdictServiceDown
        exp_alerts:
          - exp_labels: { severity: critical, verdict_participant: orders }
            exp_annotations:
              summary: "No instance of orders reports metrics. The service has stopped or hangs, or Prometheus cannot reach it."
              runbook_url: docs/operate/runbooks/service-down.md
  - name: a database and a NATS permission that fail in different services, until they are repaired
    interval: 1m
    input_series:
      - series: 'verdict_participant_check_failing{job="orders", verdict_participant="orders", verdict_check="database"}'
        values: "0x4 1x4 0x5"
      - series: 'verdict_participant_check_failing{job="orders", verdict_participant="orders", verdict_check="nats"}'
        values: "0x15"
      - series: 'verdict_participant_check_failing{job="payments", verdict_participant="payments", verdict_check="database"}'
        values: "0x15"
      - series: 'verdict_participant_check_failing{job="payments", verdict_participant="payments", verdict_check="nats"}'
        values: "0x4 1x4 0x5"
      - series: 'verdict_participant_check_failing{job="payments", verdict_participant="payments", verdict_check="anchors"}'
        values: "0x4 1x4 0x5"
    alert_rule_test:
      - eval_time: 7m
        alertname: VerdictOldAnchor
        exp_alerts:
          - exp_labels: { severity: warning, job: payments, verdict_participant: payments }
            exp_annotations:
              summary: "The database server of payments has an old prepared transaction of serializable transactions. verdict status names its service, for verdict service recover."
              runbook_url: docs/operate/runbooks/in-doubt.md
      - eval_time: 11m
        alertname: VerdictOldAnchor
        exp_alerts: []
      - eval_time: 7m
        alertname: VerdictDatabaseUnusable
        exp_alerts:
          - exp_labels: { severity: critical, job: orders, verdict_participant: orders }
            exp_annotations:
              summary: "An instance of orders cannot use its database, or the database does not answer in time."
              runbook_url: docs/operate/runbooks/database-unusable.md
      - eval_time: 7m
        alertname: VerdictServiceCutOff
        exp_alerts:
          - exp_labels: { severity: critical, job: payments, verdict_participant: payments }
            exp_annotations:
              summary: "An instance of payments has lost its connection to NATS, or lacks a NATS permission."
              runbook_url: docs/operate/runbooks/service-down.md
      - eval_time: 11m
        alertname: VerdictDatabaseUnusable
        exp_alerts: []
      - eval_time: 11m
        alertname: VerdictServiceCutOff
        exp_alerts: []
  - name: services whose transactions fail, with a severity that depends on the share
    interval: 1m
    input_series:
      - series: 'verdict_client_results_total{job="checkout", verdict_participant="orders"}'
        values: "0+90x10 900x10"
      - series: 'verdict_client_results_total{job="checkout", verdict_participant="orders", error_type="lock-timeout"}'
        values: "0+10x10 100x10"
      - series: 'verdict_client_results_total{job="checkout", verdict_participant="payments", error_type="unreachable"}'
        values: "0+10x10 100x10"
      - series: 'verdict_client_transaction_duration_count{job="checkout"}'
        values: "0+110x10 1100x10"
    alert_rule_test:
      - eval_time: 10m
        alertname: VerdictTransactionsFailing
        exp_alerts:
          - exp_labels: { severity: warning, verdict_participant: orders }
            exp_annotations:
              summary: "10% of the transactions with orders fail for a reason other than a business refusal."
              runbook_url: docs/operate/runbooks/transactions-failing.md
          - exp_labels: { severity: critical, verdict_participant: payments }
            exp_annotations:
              summary: "100% of the transactions with payments fail for a reason other than a business refusal."
              runbook_url: docs/operate/runbooks/transactions-failing.md
      - eval_time: 10m
        alertname: VerdictClientsFailing
        exp_alerts: []
      - eval_time: 16m
        alertname: VerdictTransactionsFailing
        exp_alerts: []
  - name: business refusals, a small share of failures and two failures raise no alarm
    interval: 1m
    input_series:
      - series: 'verdict_client_results_total{job="checkout", verdict_participant="stock"}'
        values: "0+100x10"
      - series: 'verdict_client_results_total{job="checkout"}'
        values: "0+100x10"
      - series: 'verdict_client_transaction_duration_count{job="checkout", verdict_outcome="aborted", error_type="_OTHER"}'
        values: "0+200x10"
      - series: 'verdict_client_results_total{job="checkout", verdict_participant="orders"}'
        values: "0+96x10"
      - series: 'verdict_client_results_total{job="checkout", verdict_participant="orders", error_type="operation-failed"}'
        values: "0+4x10"
      - series: 'verdict_client_results_total{job="checkout", verdict_participant="payments", error_type="operation-failed"}'
        values: "0x7 2x2"
    alert_rule_test:
      - eval_time: 10m
        alertname: VerdictTransactionsFailing
        exp_alerts: []
      - eval_time: 10m
        alertname: VerdictClientsFailing
        exp_alerts: []
  - name: failures that name no service
    interval: 1m
    input_series:
      - series: 'verdict_client_results_total{job="checkout", error_type="in-doubt"}'
        values: "0+50x10"
      - series: 'verdict_client_transaction_duration_count{job="checkout"}'
        values: "0+100x10"
      - series: 'verdict_client_results_total{job="billing", error_type="budget-spent"}'
        values: "0+10x10"
      - series: 'verdict_client_transaction_duration_count{job="billing"}'
        values: "0+100x10"
    alert_rule_test:
      - eval_time: 10m
        alertname: VerdictClientsFailing
        exp_alerts:
          - exp_labels: { severity: critical, job: checkout }
            exp_annotations:
              summary: "50% of the transactions of checkout are in doubt, or fail for a reason that names no service."
              runbook_url: docs/operate/runbooks/transactions-failing.md
          - exp_labels: { severity: warning, job: billing }
            exp_annotations:
              summary: "10% of the transactions of billing are in doubt, or fail for a reason that names no service."
              runbook_url: docs/operate/runbooks/transactions-failing.md
      - eval_time: 10m
        alertname: VerdictTransactionsFailing
        exp_alerts: []
  - name: three processes that each time out once on a lock
    interval: 1m
    input_series:
      - series: 'verdict_client_lock_timeouts_total{job="import", instance="a"}'
        values: "0x5 1x10"
      - series: 'verdict_client_lock_timeouts_total{job="import", instance="b"}'
        values: "0x5 1x10"
      - series: 'verdict_client_lock_timeouts_total{job="import", instance="c"}'
        values: "0x7 1x8"
    alert_rule_test:
      - eval_time: 7m
        alertname: VerdictLockTimeouts
        exp_alerts: []
      - eval_time: 8m
        alertname: VerdictLockTimeouts
        exp_alerts:
          - exp_labels: { severity: warning, job: import }
            exp_annotations:
              summary: "Processes of import keep timing out while they wait for a lock."
              runbook_url: docs/operate/runbooks/lock-timeouts.md
      - eval_time: 14m
        alertname: VerdictLockTimeouts
        exp_alerts: []
  - name: a deferred call that keeps failing, until it succeeds
    interval: 1m
    input_series:
      - series: 'verdict_participant_calls_failing_attempts{job="mailer", verdict_participant="mailer"}'
        values: "0 6 7 8 9 0"
    alert_rule_test:
      - eval_time: 2m
        alertname: VerdictCallRetried
        exp_alerts: []
      - eval_time: 3m
        alertname: VerdictCallRetried
        exp_alerts:
          - exp_labels: { severity: warning, job: mailer, verdict_participant: mailer }
            exp_annotations:
              summary: "A deferred call of mailer has failed 8 times, and is still being retried."
              runbook_url: docs/operate/runbooks/call-retried.md
      - eval_time: 5m
        alertname: VerdictCallRetried
        exp_alerts: []
  - name: backups that fail across a restart on a, for three minutes on b, and never on c
    interval: 1m
    input_series:
      - series: 'verdict_server_backup_failing{job="main", verdict_server="a"}'
        values: "1x8 stale 0 1x10 0x10"
      - series: 'verdict_server_backup_failing{job="main", verdict_server="b"}'
        values: "0x10 1x2 0x17"
      - series: 'verdict_server_backup_failing{job="main", verdict_server="c"}'
        values: "0x30"
    alert_rule_test:
      - eval_time: 14m
        alertname: VerdictBackupFailing
        exp_alerts: []
      - eval_time: 16m
        alertname: VerdictBackupFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: main, verdict_server: a }
            exp_annotations:
              summary: "The scheduled backups of the server a of main fail or are overdue."
              runbook_url: docs/operate/runbooks/backup-failing.md
      - eval_time: 28m
        alertname: VerdictBackupFailing
        exp_alerts: []
  - name: one occurrence before the first scrape, and another after 90 minutes
    interval: 1m
    input_series:
      - series: 'verdict_warnings_total{job="orders", verdict_warning="VERDICT_TABLES_LOST"}'
        values: "1x89 2x10"
      - series: 'verdict_warnings_total{job="orders", verdict_warning="VERDICT_UNSAFE_MIGRATION"}'
        values: "0x100"
    alert_rule_test:
      - eval_time: 5m
        alertname: VerdictDataAtRisk
        exp_alerts:
          - exp_labels: { severity: warning, job: orders, verdict_warning: VERDICT_TABLES_LOST }
            exp_annotations:
              summary: "orders has caused the warning VERDICT_TABLES_LOST, which can mean wrong data or lost work."
              runbook_url: docs/operate/runbooks/data-at-risk.md
      - eval_time: 70m
        alertname: VerdictDataAtRisk
        exp_alerts: []
      - eval_time: 95m
        alertname: VerdictDataAtRisk
        exp_alerts:
          - exp_labels: { severity: warning, job: orders, verdict_warning: VERDICT_TABLES_LOST }
            exp_annotations:
              summary: "orders has caused the warning VERDICT_TABLES_LOST, which can mean wrong data or lost work."
              runbook_url: docs/operate/runbooks/data-at-risk.md
