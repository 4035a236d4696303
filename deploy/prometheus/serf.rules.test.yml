# promtool test rules serf.rules.test.yml
rule_files: [serf.rules.yml]
evaluation_interval: 15s
tests:
  - interval: 1m
    input_series:
      - series: 'serf_member_failed{member="web-3"}'
        values: "_ _ 1x10"
      # A rolling upgrade. A slow restart counts as an event, but not as a recent failure.
      - series: 'serf_member_events_total{event="failed"}'
        values: "0+1x30"
      - series: 'serf_member_recent_failures{member="web-3"}'
        values: "_ _ 5x28"
      - series: 'serf_agent_up{instance="10.0.0.5:7380"}'
        values: "1x5 0x5"
    alert_rule_test:
      - eval_time: 1m
        alertname: SerfMemberFailed
      - eval_time: 4m
        alertname: SerfMemberFailed
        exp_alerts:
          - exp_labels: { severity: warning, status: failed, member: web-3 }
            exp_annotations:
              summary: "web-3 has failed"
              description: "Its page in the dashboard shows why."
      - eval_time: 4m
        alertname: SerfAgentDown
      - eval_time: 8m
        alertname: SerfAgentDown
        exp_alerts:
          - exp_labels: { severity: critical, instance: "10.0.0.5:7380" }
            exp_annotations:
              summary: "The cluster is not observed"
              description: "`serf dashboard` or its agent does not answer. Check both services on 10.0.0.5:7380."
      - eval_time: 20m
        alertname: SerfMembersFlapping
  - interval: 1m
    input_series:
      - { series: 'serf_member_recent_failures{member="web-1",instance="a"}', values: "2x30" }
      - { series: 'serf_member_recent_failures{member="web-2",instance="a"}', values: "4x30" }
      - { series: 'serf_member_recent_failures{member="web-2",instance="b"}', values: "4x30" }
    alert_rule_test:
      - eval_time: 25m
        alertname: SerfMembersFlapping
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "6 failures in 15 minutes"
              description: "Members fail and return. Check the network and the load of their hosts."
  - interval: 1m
    input_series:
      - { series: 'serf_member_missing{member="web-3"}', values: "1x10" }
      - { series: 'serf_member_missing{member="db-1",instance="b"}', values: "1x10" }
      - { series: 'serf_agent_joining{instance="b"}', values: "1x10" }
      - { series: 'serf_member_unhealthy{member="web-3"}', values: "1x10" }
      - { series: 'serf_member_unhealthy{member="web-4"}', values: "1x10" }
      - { series: 'serf_service_down{member="web-4",service="api"}', values: "1x10" }
      - { series: 'serf_instances_serving{service="api"}', values: "0x10" }
      - { series: 'serf_instances_serving{service="db"}', values: "1x10" }
      - { series: 'serf_member_recent_failures{member="web-3"}', values: "3x10" }
      - { series: 'serf_history_unsaved', values: "1x10" }
      - { series: 'serf_check_warning{member="web-3",check="certificate"}', values: "1x10" }
      - { series: 'serf_agent_pools_kept', values: "2x10" }
      - { series: 'serf_agent_plugins_failing', values: "1x10" }
      - { series: 'serf_service_behind{member="web-3",service="db",version="1",release="2"}', values: "1x10" }
    alert_rule_test:
      - eval_time: 8m
        alertname: SerfMemberBehind
        exp_alerts:
          - exp_labels: { severity: warning, member: web-3, service: db, release: "2" }
            exp_annotations:
              summary: "web-3 has missed version 2 of db"
              description: "`serf services` shows the command that updates it."
      - eval_time: 8m
        alertname: SerfPluginFailing
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "A plugin of the dashboard's agent does not work"
              description: "Its pools and files may not follow the cluster. `serf plugin list` shows why."
      - eval_time: 8m
        alertname: SerfCheckWarning
        exp_alerts:
          - exp_labels: { severity: warning, member: web-3, check: certificate }
            exp_annotations:
              summary: "The check certificate has a warning on web-3"
              description: "The member's page in the dashboard shows it."
      - eval_time: 8m
        alertname: SerfPoolKept
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: "Failed members stay in pools"
              description: "Their services answer, but their agents do not. Run `serf doctor`."
      - eval_time: 8m
        alertname: SerfMemberMissing
        exp_alerts:
          - exp_labels: { severity: warning, member: web-3 }
            exp_annotations:
              summary: "web-3 is missing"
              description: "It failed or left while the agent restarted. If it left, forget it in the dashboard."
      - eval_time: 8m
        alertname: SerfCheckFailed
        exp_alerts:
          - exp_labels: { severity: warning, member: web-3 }
            exp_annotations:
              summary: "A check fails on web-3"
              description: "Its page in the dashboard shows the output."
      - eval_time: 8m
        alertname: SerfServiceDown
        exp_alerts:
          - exp_labels: { severity: warning, member: web-4, service: api }
            exp_annotations:
              summary: "api is down on web-4"
              description: "The member's page in the dashboard shows the output of the check."
      - eval_time: 8m
        alertname: SerfServiceUnavailable
        exp_alerts:
          - exp_labels: { severity: critical, service: api }
            exp_annotations:
              summary: "No instance of api is available"
              description: "Its page in the dashboard shows the instances, or how to retire it if all have left."
      - eval_time: 8m
        alertname: SerfMemberFlapping
        exp_alerts:
          - exp_labels: { severity: warning, member: web-3 }
            exp_annotations:
              summary: "web-3 fails again and again"
              description: "Check its network and the load of its host."
      - eval_time: 8m
        alertname: SerfAgentNotJoined
        exp_alerts:
          - exp_labels: { severity: critical, instance: b }
            exp_annotations:
              summary: "The agent has not joined its cluster"
              description: "The cluster is not observed. `serf info` shows the last failure."
      - eval_time: 8m
        alertname: SerfHistoryUnsaved
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "The dashboard cannot save its history"
              description: "Check the space and the permissions of its data directory."
  # The job "serf" can also have the targets of the plugin monitoring. Those have the label node.
  - interval: 1m
    input_series:
      - { series: 'up{job="serf",instance="exporter",node="web-2"}', values: "1 0x10" }
      - { series: 'up{job="serf",instance="never-up"}', values: "0x10" }
      - { series: 'up{job="serf",instance="named",node="ops"}', values: "1 0x10" }
      - { series: 'serf_agent_up{job="serf",instance="named",node="ops"}', values: "1 stale" }
    alert_rule_test:
      - eval_time: 8m
        alertname: SerfAgentDown
        exp_alerts:
          - exp_labels: { severity: critical, job: serf, instance: never-up }
            exp_annotations:
              summary: "The cluster is not observed"
              description: "`serf dashboard` or its agent does not answer. Check both services on never-up."
          - exp_labels: { severity: critical, job: serf, instance: named, node: ops }
            exp_annotations:
              summary: "The cluster is not observed"
              description: "`serf dashboard` or its agent does not answer. Check both services on named."
  # The shop stays mixed, the deploy of the blog ends, and the api has one version.
  - interval: 1m
    input_series:
      - { series: 'serf_service_version_instances{service="shop",version="1.2"}', values: "2x40" }
      - { series: 'serf_service_version_instances{service="shop"}', values: "1x40" }
      - { series: 'serf_service_version_instances{service="blog",version="1"}', values: "1x25 stale" }
      - { series: 'serf_service_version_instances{service="blog",version="2"}', values: "1x40" }
      - { series: 'serf_service_version_instances{service="api",version="1"}', values: "3x40" }
    alert_rule_test:
      - eval_time: 20m
        alertname: SerfServiceVersionsDiffer
      - eval_time: 35m
        alertname: SerfServiceVersionsDiffer
        exp_alerts:
          - exp_labels: { severity: warning, service: shop }
            exp_annotations:
              summary: "The versions of shop differ"
              description: "This is normal during a deploy or a canary. `serf services shop` shows who has which. Choose one, and run `serf deploy shop VERSION`."
  # An outage raises one alert within a minute. A short gap, a restart, and a plugin that can never ask raise none.
  - interval: 15s
    input_series:
      - { series: 'serf_instances_serving{service="shop"}', values: "2x40" }
      - { series: 'serf_pool_serving{member="lb-1",balancer="nginx",pool="shop",service="shop"}', values: "0x40" }
      - { series: 'serf_pool_serving{member="lb-2",balancer="nginx",pool="shop",service="shop"}', values: "2x3 0 2x35" }
      - { series: 'serf_service_available{service="weightless"}', values: "1x40" }
      - { series: 'serf_instances_serving{service="weightless"}', values: "0x40" }
      - { series: 'serf_pool_serving{member="lb-1",balancer="nginx",pool="w",service="weightless"}', values: "0x40" }
      - { series: 'serf_service_status{service="weightless",status="down"}', values: "1x40" }
      - { series: 'serf_instances_serving{service="paused"}', values: "0x40" }
      - { series: 'serf_service_status{service="paused",status="maintenance"}', values: "1x40" }
      - { series: 'serf_service_status{service="vanished",status="down"}', values: "1x40" }
      - { series: 'serf_service_available{service="restarting"}', values: "0x40" }
      - { series: 'serf_instances_serving{service="restarting"}', values: "1x40" }
      - { series: 'serf_balancer_unknown{member="lb-3",cause="no answer"}', values: "1x40" }
      - { series: 'serf_balancer_unknown{member="lb-4",cause="plugin"}', values: "1x40" }
      - { series: 'serf_balancer_unknown{member="lb-5",cause="off"}', values: "1x40" }
    promql_expr_test:
      - eval_time: 1m
        expr: count by (alertname, member, service) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="SerfBalancerDown",member="lb-5"}', value: 1 }
          - { labels: '{alertname="SerfPoolDown",member="lb-1",service="shop"}', value: 1 }
          - { labels: '{alertname="SerfServiceUnavailable",service="weightless"}', value: 1 }
      - eval_time: 6m
        expr: count by (member) (ALERTS{alertstate="firing",alertname="SerfBalancerUnknown"})
        exp_samples:
          - { labels: '{member="lb-3"}', value: 1 }
  # A crash loop raises an alert at the first evaluation that sees it, and until its series ends.
  - interval: 15s
    input_series:
      - { series: 'serf_process_crashing{member="web-1",plugin="process",program="worker"}', values: "_x4 1x4 stale" }
    alert_rule_test:
      - eval_time: 1m
        alertname: SerfProcessCrashing
        exp_alerts:
          - exp_labels: { severity: warning, member: web-1, plugin: process, program: worker }
            exp_annotations:
              summary: "worker crashes again and again on web-1"
              description: "`serf plugin logs process` on that member shows why."
      - eval_time: 3m
        alertname: SerfProcessCrashing
  # A balancer that freezes at 0s is in the scrape at 30s at the latest. A slow reload is in one scrape at most.
  - interval: 15s
    input_series:
      - { series: 'serf_balancer_unresponsive{member="frozen",balancer="haproxy"}', values: "_x2 1x40" }
      - { series: 'serf_balancer_unknown{member="frozen",cause="no answer"}', values: "_x2 1x40" }
      - { series: 'serf_balancer_unresponsive{member="reloading",balancer="haproxy"}', values: "_x3 1 stale" }
    promql_expr_test:
      - eval_time: 45s
        expr: count by (alertname, member) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="SerfBalancerUnresponsive",member="frozen"}', value: 1 }
      - eval_time: 8m
        expr: count by (alertname, member) (count_over_time(ALERTS{alertstate="firing"}[8m]))
        exp_samples:
          - { labels: '{alertname="SerfBalancerUnresponsive",member="frozen"}', value: 1 }
  # The plugin of a cold standby reports a problem. That raises no alert, and hides no other plugin.
  - interval: 1m
    input_series:
      - { series: 'serf_agent_plugins_failing{instance="standby"}', values: "1x10" }
      - { series: 'serf_balancer_standby{instance="standby",member="a",balancer="nginx",local="true"}', values: "1x10" }
      - { series: 'serf_agent_plugins_failing{instance="both"}', values: "2x10" }
      - { series: 'serf_balancer_standby{instance="both",member="b",balancer="nginx",local="true"}', values: "1x10" }
      - { series: 'serf_agent_plugins_failing{instance="other"}', values: "1x10" }
      - { series: 'serf_balancer_standby{instance="other",member="a",balancer="nginx",local="false"}', values: "1x10" }
    promql_expr_test:
      - eval_time: 5m
        expr: count by (instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{instance="both"}', value: 1 }
          - { labels: '{instance="other"}', value: 1 }
  # A URL that fails at 0s is announced at 45s, and in the scrape at 60s at the latest. Its agent restarts at 2m.
  - interval: 15s
    input_series:
      - { series: 'serf_url_state{service="shop",url="https://shop.example/?a\\b",state="down"}', values: "_x4 1x3 stale _x3 1x3 stale" }
      - { series: 'serf_url_state{service="shop",url="https://shop.example/?a\\b",state="unknown"}', values: "1x3 stale _x3 1x3 stale" }
      - { series: 'serf_url_failing_members{service="shop",url="https://shop.example/?a\\b",answer="HTTP 502"}', values: "_x4 2x3 stale" }
      - { series: 'serf_url_state{service="blog",url="https://blog.example/",state="resting"}', values: "1x20" }
      - { series: 'serf_url_failing_members{service="blog",url="https://blog.example/",answer="HTTP 503"}', values: "1x20" }
      - { series: 'serf_url_state{service="wiki",url="https://wiki.example/",state="partly"}', values: "1x20" }
      - { series: 'serf_url_state{service="mail",url="https://mail.example/",state="redirects"}', values: "1x20" }
      - { series: 'serf_url_state{service="new",url="https://new.example/",state="unknown"}', values: "1x20" }
    alert_rule_test:
      - eval_time: 75s
        alertname: SerfUrlDown
        exp_alerts:
          - exp_labels: { severity: critical, service: shop, url: 'https://shop.example/?a\b' }
            exp_annotations:
              summary: 'shop is down: no member sees https://shop.example/?a\b work'
              description: "Answer: HTTP 502. Run `serf services -detailed shop`."
      - eval_time: 4m
        alertname: SerfUrlDown
    promql_expr_test:
      - eval_time: 150s
        expr: count by (service) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{service="shop"}', value: 1 }
  - interval: 15s
    input_series:
      - { series: 'serf_url_certificate_end_timestamp_seconds{service="shop",url="https://shop.example/",expiring="true"}', values: "86400x4" }
      - { series: 'serf_url_certificate_end_timestamp_seconds{service="blog",url="https://blog.example/",expiring="false"}', values: "86400x4" }
    alert_rule_test:
      - eval_time: 15s
        alertname: SerfCertificateExpiring
        exp_alerts:
          - exp_labels: { severity: warning, service: shop, url: "https://shop.example/", expiring: "true" }
            exp_annotations:
              summary: "The certificate of https://shop.example/ expires at 1970-01-02 00:00:00 +0000 UTC"
              description: "Renew it, and reload the server that presents it."
