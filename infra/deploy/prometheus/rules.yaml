# Alarms for groups of Verdict and for the services that take part. docs/operate/monitoring.md says what to do at each, docs/reference/telemetry.md how Prometheus gets the metrics.
# Metrics have the names that OTEL_METRICS_EXPORTER=prometheus gives them. A job is one group, or one service.
groups:
  - name: verdict
    rules:
      - alert: VerdictNoLeader
        # Replicas that are down say nothing, not 0: a group is known by what it said within a day.
        expr: >-
          group by (job) (last_over_time(verdict_raft_leading[1d]))
          unless group by (job) (verdict_raft_leading == 1)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No replica of {{ $labels.job }} leads: nothing can be decided, and prepared branches keep their locks."
          runbook_url: docs/operate/monitoring.md#no-replica-leads

      - alert: VerdictUnwatched
        expr: absent(verdict_raft_leading)
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus gets no metrics of any replica under the names that these alarms know: they cannot be relied on."
          runbook_url: docs/operate/monitoring.md#alarms-to-set

      - alert: VerdictReplicaSilent
        expr: sum by (job) (verdict_raft_followers_silent) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The leader of {{ $labels.job }} does not hear {{ $value }} of its replicas: the group may not survive the next loss."
          runbook_url: docs/operate/monitoring.md#a-silent-replica

      - alert: VerdictHazard
        expr: sum by (job) (verdict_coordinator_hazards_open) > 0
        labels: { severity: critical }
        annotations:
          summary: "A resource could not honour an outcome of {{ $labels.job }} (transactions: {{ $value }}): an operator has to correct its data."
          runbook_url: docs/operate/monitoring.md#a-hazard

      - alert: VerdictNotSettled
        expr: max by (job) (verdict_coordinator_in_doubt_age) > 300
        labels: { severity: critical }
        annotations:
          summary: "A transaction of {{ $labels.job }} was decided {{ $value | humanizeDuration }} ago, and a participant has not acknowledged it."
          runbook_url: docs/operate/monitoring.md#decided-and-not-settled-for-long

      - alert: VerdictInDoubt
        expr: max by (job, verdict_participant) (verdict_participant_in_doubt_age) > 300
        labels: { severity: critical }
        annotations:
          summary: "A branch of {{ $labels.verdict_participant }} has waited {{ $value | humanizeDuration }} for its outcome, and holds its locks."
          runbook_url: docs/operate/monitoring.md#in-doubt-at-a-participant

      - alert: VerdictOverdue
        expr: sum by (job) (verdict_coordinator_troubles{verdict_trouble="overdue"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Participants tell {{ $labels.job }} of branches that wait for an outcome, and get none (branches: {{ $value }})."
          runbook_url: docs/operate/monitoring.md#in-doubt-at-a-participant

      # Each instance of a service reads the same table.
      - alert: VerdictCallFailed
        expr: max by (job, verdict_participant) (verdict_participant_calls_failed) > 0
        labels: { severity: warning }
        annotations:
          summary: "Deferred calls of {{ $labels.verdict_participant }} have failed for good, and wait for an operator (calls: {{ $value }})."
          runbook_url: docs/operate/monitoring.md#a-deferred-call-has-failed

      - alert: VerdictCallsWait
        expr: max by (job, verdict_participant) (verdict_participant_calls_due_age) > 600
        labels: { severity: warning }
        annotations:
          summary: "A deferred call of {{ $labels.verdict_participant }} has been due for {{ $value | humanizeDuration }}, and no instance makes it."
          runbook_url: docs/operate/monitoring.md#deferred-calls-wait

      # Both sides tell of a stuck branch: the service that has it, and the group that waits for it. Either may be without metrics.
      - alert: VerdictQuarantined
        expr: >-
          sum by (job) (verdict_participant_troubles{verdict_trouble="quarantined"}
          or verdict_coordinator_troubles{verdict_trouble="quarantined"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} knows of a branch in quarantine: its store is another one now, or an older copy."
          runbook_url: docs/operate/monitoring.md#a-branch-in-quarantine

      - alert: VerdictFailing
        expr: >-
          sum by (job) (verdict_participant_troubles{verdict_trouble="failing"}
          or verdict_coordinator_troubles{verdict_trouble="failing"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} knows of a resource that refuses to end a branch: its disk may be full, or a right is missing."
          runbook_url: docs/operate/monitoring.md#a-resource-that-refuses

      - alert: VerdictPoisoned
        # It is left alone between two tries, and may not be counted meanwhile.
        expr: >-
          sum by (job) (max_over_time(verdict_participant_troubles{verdict_trouble="poisoned"}[10m])
          or max_over_time(verdict_coordinator_troubles{verdict_trouble="poisoned"}[10m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "Something throws whenever it deals with a transaction that {{ $labels.job }} knows of: a log has the error."
          runbook_url: docs/operate/monitoring.md#a-poisoned-transaction

      - alert: VerdictLimitMet
        expr: sum by (job, verdict_limit) (rate(verdict_limit_refusals_total[5m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} goes on refusing what is beyond its limit {{ $labels.verdict_limit }}."
          runbook_url: docs/operate/monitoring.md#refused-by-a-limit

      - alert: VerdictUnusableMessages
        expr: sum by (job, verdict_sender) (rate(verdict_messages_unusable_total[5m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} goes on getting messages from {{ $labels.verdict_sender }} that it cannot use."
          runbook_url: docs/operate/monitoring.md#messages-that-cannot-be-used
