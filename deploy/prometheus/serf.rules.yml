# Alerts for a cluster that `serf dashboard` reports. Load them with rule_files in prometheus.yml.
groups:
  - name: serf
    rules:
      - alert: SerfMemberFailed
        expr: serf_member_failed > 0
        for: 1m
        labels:
          severity: warning
          status: failed
        annotations:
          summary: "{{ $labels.member }} has failed"
          description: "Its page in the dashboard shows why."
      - alert: SerfMemberMissing
        expr: serf_member_missing > 0 unless ignoring (member) serf_agent_joining == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.member }} is missing"
          description: "It failed or left while the agent restarted. If it left, forget it in the dashboard."
      - alert: SerfCheckFailed
        expr: serf_member_unhealthy > 0 unless ignoring (service) serf_service_down
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A check fails on {{ $labels.member }}"
          description: "Its page in the dashboard shows the output."
      - alert: SerfServiceDown
        expr: serf_service_down > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.service }} is down on {{ $labels.member }}"
          description: "The member's page in the dashboard shows the output of the check."
      - alert: SerfMemberBehind
        expr: max without (version, catch_up) (serf_service_behind) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.member }} has missed version {{ $labels.release }} of {{ $labels.service }}"
          description: "`serf services` shows the command that updates it."
      - alert: SerfCheckWarning
        expr: serf_check_warning > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The check {{ $labels.check }} has a warning on {{ $labels.member }}"
          description: "The member's page in the dashboard shows it."
      - alert: SerfPoolKept
        expr: serf_agent_pools_kept > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Failed members stay in pools"
          description: "Their services answer, but their agents do not. Run `serf doctor`."
      - alert: SerfPluginFailing
        # The plugin of a cold standby reports that its balancer is off.
        expr: >-
          serf_agent_plugins_failing > 0
          unless serf_agent_plugins_failing <= sum without (member, balancer, local) (serf_balancer_standby{local="true"})
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A plugin of the dashboard's agent does not work"
          description: "Its pools and files may not follow the cluster. `serf plugin list` shows why."
      - alert: SerfProcessCrashing
        expr: serf_process_crashing > 0 # It needs three crashes, so the alert does not wait.
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.program }} crashes again and again on {{ $labels.member }}"
          description: "`serf plugin logs {{ $labels.plugin }}` on that member shows why."
      - alert: SerfServiceUnavailable
        expr: serf_instances_serving == 0 unless ignoring (status) serf_service_status{status="maintenance"}
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "No instance of {{ $labels.service }} is available"
          description: "Its page in the dashboard shows the instances, or how to retire it if all have left."
      - alert: SerfUrlDown
        # After an agent's restart, the state is unknown for a minute. That does not end the alert.
        expr: >-
          max without (state) (
            serf_url_state{state="down"}
            or serf_url_state{state="unknown"} and on (service, url) ALERTS{alertname="SerfUrlDown", alertstate="firing"}
          )
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.service }} is down: no member sees {{ $labels.url }} work"
          description: >-
            {{ range printf "max by (answer) (serf_url_failing_members{service=%q, url=%q})" $labels.service $labels.url | query -}}
            Answer: {{ .Labels.answer }}. {{ end }}Run `serf services -detailed {{ $labels.service }}`.
      - alert: SerfCertificateExpiring
        expr: serf_url_certificate_end_timestamp_seconds{expiring="true"}
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.url }} expires at {{ $value | humanizeTimestamp }}"
          description: "Renew it, and reload the server that presents it."
      - alert: SerfPoolDown
        expr: serf_pool_serving == 0 unless ignoring (member, balancer, pool) serf_instances_serving == 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "The pool {{ $labels.pool }} of {{ $labels.balancer }} on {{ $labels.member }} is down"
          description: "No server takes its requests. `serf doctor` shows why."
      - alert: SerfBalancerDown
        expr: serf_balancer_unknown{cause="off"} > 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "The last load balancer of a service, on {{ $labels.member }}, takes no connections"
          description: "Start it. If it is gone for good, run `serf force-leave -prune` with its name."
      - alert: SerfBalancerUnresponsive
        expr: serf_balancer_unresponsive > 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.balancer }} on {{ $labels.member }} does not answer"
          description: "Its clients may get nothing. Run `serf doctor`. If the balancer is frozen, restart it."
      - alert: SerfBalancerUnknown
        expr: serf_balancer_unknown{cause="no answer"} > 0 unless ignoring (cause, balancer) serf_balancer_unresponsive
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The load balancer on {{ $labels.member }} cannot be asked"
          description: "Its pools may be down or outdated. Run `serf doctor`."
      - alert: SerfServiceVersionsDiffer
        expr: count without (version) (serf_service_version_instances) > 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The versions of {{ $labels.service }} differ"
          description: "This is normal during a deploy or a canary. `serf services {{ $labels.service }}` shows who has which. Choose one, and run `serf deploy {{ $labels.service }} VERSION`."
      - alert: SerfMemberFlapping
        expr: serf_member_recent_failures > 2
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.member }} fails again and again"
          description: "Check its network and the load of its host."
      - alert: SerfAgentNotJoined
        expr: serf_agent_joining == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The agent has not joined its cluster"
          description: "The cluster is not observed. `serf info` shows the last failure."
      - alert: SerfHistoryUnsaved
        expr: serf_history_unsaved == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The dashboard cannot save its history"
          description: "Check the space and the permissions of its data directory."
      - alert: SerfMembersFlapping
        expr: sum without (member) (serf_member_recent_failures) > 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | printf \"%.0f\" }} failures in 15 minutes"
          description: "Members fail and return. Check the network and the load of their hosts."
      - alert: SerfAgentUnhealthy
        expr: serf_agent_health_score > 2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The agent does not get answers in time"
          description: "Its host is overloaded or has a bad network. The health score is {{ $value }}, and 0 is healthy."
      - alert: SerfAgentDown
        # Exporters of members have the label node. A target with that label counts only if it was a dashboard.
        expr: >-
          serf_agent_up == 0
          or up{job="serf", node=""} == 0
          or (up{job="serf"} == 0 and max_over_time(serf_agent_up[7d]))
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The cluster is not observed"
          description: "`serf dashboard` or its agent does not answer. Check both services on {{ $labels.instance }}."
