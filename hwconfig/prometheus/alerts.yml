# What needs an operator; docs/operating/operations.md explains each. `rialto stat --describe` explains the names.
groups:
  - name: rialto
    rules:
      - alert: RialtoNodeDown
        expr: rialto_up == 0
        annotations:
          summary: "the node does not run"
      - alert: RialtoEngineBehind
        expr: min_over_time(rialto_engine_behind_bytes[1m]) > 0
        annotations:
          summary: "the engine is slower than the orders that arrive"
      - alert: RialtoReporterBehind
        expr: deriv(rialto_reporter_behind_bytes[10m]) > 0 and rialto_reporter_behind_bytes > 100e6
        annotations:
          summary: "the reporter does not run, or its database is too slow"
      - alert: RialtoHostUnfit
        expr: rialto_host_failed > 0
        annotations:
          summary: "the host is unfit for trading: see rialto hw check"
      - alert: RialtoNoSnapshots
        expr: increase(rialto_shadow_restarts_total[1h]) > 3
        annotations:
          summary: "no snapshots are taken; restarts take longer"
      - alert: RialtoSequenceAlarm
        expr: increase(rialto_gateway_sequence_alarms_total[10m]) > 0
        annotations:
          summary: "a broker asked for messages that were never sent"
      - alert: RialtoWrongSecrets
        expr: increase(rialto_gateway_logins_rejected_total[10m]) > 10
        annotations:
          summary: "somebody uses wrong secrets"
      - alert: RialtoAccessFileInvalid
        expr: increase(rialto_access_refused_total[10m]) > 0
        annotations:
          summary: "the access file is invalid; the previous lists stay in force"
      - alert: RialtoNoLeader
        expr: rialto_replica_leader == 0
        for: 10s
        annotations:
          summary: "the node hears no leader"
      - alert: RialtoFramesLost
        expr: rate(rialto_link_abandoned_total[5m]) > 1
        annotations:
          summary: "messages between the nodes are lost on the way"
      - alert: RialtoCardDrops
        expr: rate(rialto_order_entry_port_rx_missed_total[1m]) + rate(rialto_order_entry_port_rx_no_mbuf_total[1m]) > 0
        annotations:
          summary: "the network card drops frames: order entry is too slow, or has too few buffers"
      - alert: RialtoErrors
        expr: sum by (instance, module, message) (increase(rialto_errors_total{level="ERROR"}[5m])) > 0
        annotations:
          summary: "the node logs errors: {{ $labels.message }}"
