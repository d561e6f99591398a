# Cases for TestAlerts that check an alert's text.
rule_files: [../../dist/monitoring/wakefs.rules.yml]
evaluation_interval: 30m
tests:
  - name: a late copy gives the age of its newest point
    interval: 1m
    input_series:
      - {series: wakefs_offsite_waiting_seconds, values: 3600+0x120}
      - {series: wakefs_offsite_interval_seconds, values: 900+0x120}
      - {series: wakefs_offsite_point_age_seconds, values: _x90 7200+0x30}
    alert_rule_test:
      - alertname: WakefsOffsiteLate
        eval_time: 1h
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: Changes have waited 1h 0m 0s for the off-site copy, which has no point yet
              description: &description They are lost if the site is. `wakefs offsite status` shows the error or the progress.
              runbook: &runbook docs/OPERATING.md#alerts-of-the-off-site-copy
      - alertname: WakefsOffsiteLate
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: Changes have waited 1h 0m 0s for the off-site copy, which has a newest point that is 2h 0m 0s old
              description: *description
              runbook: *runbook
