# promtool test rules rules.test.yaml
# Each alarm fires when it should, and stays silent when it should not.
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
              summary: "No replica of main leads: nothing can be decided, and prepared branches keep their locks."
              runbook_url: docs/operate/monitoring.md#no-replica-leads
  - name: a group whose replicas are all down says nothing, and has no leader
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
              summary: "No replica of main leads: nothing can be decided, and prepared branches keep their locks."
              runbook_url: docs/operate/monitoring.md#no-replica-leads
      - eval_time: 12h
        alertname: VerdictNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, job: main }
            exp_annotations:
              summary: "No replica of main leads: nothing can be decided, and prepared branches keep their locks."
              runbook_url: docs/operate/monitoring.md#no-replica-leads
      - eval_time: 15m
        alertname: VerdictUnwatched
        exp_alerts: []
      - eval_time: 30m
        alertname: VerdictUnwatched
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: "Prometheus gets no metrics of any replica under the names that these alarms know: they cannot be relied on."
              runbook_url: docs/operate/monitoring.md#alarms-to-set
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
              summary: "The leader of main does not hear 1 of its replicas: the group may not survive the next loss."
              runbook_url: docs/operate/monitoring.md#a-silent-replica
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
              summary: "A resource could not honour an outcome of main (transactions: 2): an operator has to correct its data."
              runbook_url: docs/operate/monitoring.md#a-hazard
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
              runbook_url: docs/operate/monitoring.md#decided-and-not-settled-for-long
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
              summary: "A branch of payments has waited 7m 0s for its outcome, and holds its locks."
              runbook_url: docs/operate/monitoring.md#in-doubt-at-a-participant
  - name: deferred calls that have failed, or that no instance makes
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
              summary: "Deferred calls of mailer have failed for good, and wait for an operator (calls: 2)."
              runbook_url: docs/operate/monitoring.md#a-deferred-call-has-failed
      - eval_time: 10m
        alertname: VerdictCallsWait
        exp_alerts: []
      - eval_time: 12m
        alertname: VerdictCallsWait
        exp_alerts:
          - exp_labels: { severity: warning, job: mail, verdict_participant: mailer }
            exp_annotations:
              summary: "A deferred call of mailer has been due for 12m 0s, and no instance makes it."
              runbook_url: docs/operate/monitoring.md#deferred-calls-wait
  - name: what participants say that they wait for in vain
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
              summary: "Participants tell main of branches that wait for an outcome, and get none (branches: 3)."
              runbook_url: docs/operate/monitoring.md#in-doubt-at-a-participant
  - name: a branch that is quarantined, told by its service and by the group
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
              summary: "main knows of a branch in quarantine: its store is another one now, or an older copy."
              runbook_url: docs/operate/monitoring.md#a-branch-in-quarantine
          - exp_labels: { severity: critical, job: pay }
            exp_annotations:
              summary: "pay knows of a branch in quarantine: its store is another one now, or an older copy."
              runbook_url: docs/operate/monitoring.md#a-branch-in-quarantine
  - name: a branch that is failing, told by its service and by the group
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
              summary: "main knows of a resource that refuses to end a branch: its disk may be full, or a right is missing."
              runbook_url: docs/operate/monitoring.md#a-resource-that-refuses
          - exp_labels: { severity: critical, job: pay }
            exp_annotations:
              summary: "pay knows of a resource that refuses to end a branch: its disk may be full, or a right is missing."
              runbook_url: docs/operate/monitoring.md#a-resource-that-refuses
  - name: a poisoned transaction, also between two tries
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
              summary: "Something throws whenever it deals with a transaction that pay knows of: a log has the error."
              runbook_url: docs/operate/monitoring.md#a-poisoned-transaction
      - eval_time: 20m
        alertname: VerdictPoisoned
        exp_alerts: []
  - name: a limit that is met again and again, and one that was met once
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
              summary: "main goes on refusing what is beyond its limit maxUnderway."
              runbook_url: docs/operate/monitoring.md#refused-by-a-limit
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
              summary: "main goes on getting messages from payments that it cannot use."
              runbook_url: docs/operate/monitoring.md#messages-that-cannot-be-used
