# What needs an operator; docs/operating/health.md explains each.
# `rialto stat --describe` explains the names.
groups:
  - name: rialto
    rules:
      # The metrics end with their node. These two need the job to be named `rialto`.
      - alert: RialtoHostDown
        expr: up{job="rialto"} == 0
        for: 15s
        annotations:
          summary: "the host does not answer: it is down or cut off, or its node does not run"
      - alert: RialtoVenueDown
        expr: absent(up{job="rialto"} == 1)
        for: 15s
        annotations:
          summary: "no host of the venue answers, or Prometheus has no job named rialto"
      - alert: RialtoNodeDown
        expr: rialto_up == 0
        annotations:
          summary: "the node does not run"
      - alert: RialtoCannotTrade
        expr: rialto_health_can_trade == 0 and rialto_health_day_open == 1
        for: 10s
        annotations:
          summary: "brokers cannot trade: run rialto doctor"
      - alert: RialtoGatewayClosed
        expr: rialto_health_unserved > 0
        for: 10s
        annotations:
          summary: "the leader takes no orders over FIX (1), REST (2) or both (3): {{ $value }}; run rialto doctor"
      - alert: RialtoNoFailover
        expr: rialto_health_can_fail_over == 0 and rialto_replica_quorum > 1
        for: 1m
        annotations:
          summary: "trading would not survive the loss of the leader: run rialto doctor"
      - alert: RialtoNodeHangs
        expr: timestamp(rialto_up) - rialto_health_checked_s > 20 and rialto_up == 1
        for: 10s
        annotations:
          summary: "the node is paused or hangs, so its counters are stale; or its clock is behind"
      - alert: RialtoNoLink
        expr: rialto_health_link_up == 0
        for: 10s
        annotations:
          summary: "the interface of order entry or a DPDK port has no link"
      - alert: RialtoNoStandbyLink
        expr: rialto_network_link_devices_down > 0 and rialto_network_link_up == 1
        for: 1m
        annotations:
          summary: "one of a port's two links is down"
      - alert: RialtoLinkFlaps
        expr: increase(rialto_network_link_changes_total[10m]) > 4
        annotations:
          summary: "a link goes down again and again"
      - alert: RialtoCrcErrors
        expr: increase(rialto_network_link_crc_errors_total[10m]) > 0
        annotations:
          summary: "a port receives damaged frames: a bad cable or transceiver"
      - alert: RialtoDiskFilling
        expr: rialto_health_disk_percent > 80
        for: 15s
        annotations:
          summary: "the disk of the logs is {{ $value }} % full; at 90 %, by default, new orders are refused"
      - alert: RialtoDiskLow
        expr: rialto_health_disk_low == 1
        annotations:
          summary: "the disk of the logs is so full that the node refuses new orders if it leads"
      - alert: RialtoDiskSlow
        expr: rialto_journal_write_max_ns > 100e6 or rialto_journal_waiting_ns > 100e6
        for: 15s
        annotations:
          summary: "writes of the journal take over 100 ms, and orders wait for them: check the disk"
      - alert: RialtoJournalFull
        expr: increase(rialto_journal_full_total[5m]) > 0
        annotations:
          summary: "orders have waited for a sync of the segments: the disk is too slow for the load"
      - alert: RialtoEntryRefused
        expr: rialto_health_entry_refused == 1
        annotations:
          summary: "new orders are refused because the leader's disk is nearly full"
      - alert: RialtoNodeLags
        # With a slow disk the node catches up for a moment, again and again.
        expr: rialto_health_lags == 1 or avg_over_time(rialto_health_lags[1m]) > 0.5
        for: 30s
        annotations:
          summary: "the node does not catch up with the log, or a thread hangs"
      - alert: RialtoNodeFlaps
        # A leader with a slow disk is unfit for a second at a time, which scrapes mostly miss.
        expr: increase(rialto_errors_total{message=~"the node is unfit.*"}[10m]) > 3
        annotations:
          summary: "the node becomes unfit again and again, as with a slow disk: its log names the troubles"
      - alert: RialtoCompanionFails
        expr: rialto_health_companions_failing > 0
        for: 1m
        annotations:
          summary: "a program beside the node ends again and again, or hangs"
      - alert: RialtoReaderLags
        expr: rialto_reader_verdict{reader!="reporter"} > 1
        for: 15s
        annotations:
          summary: "{{ $labels.reader }} is behind the log: run rialto doctor"
      - alert: RialtoReporterLags
        expr: rialto_reader_verdict{reader="reporter"} > 1
        for: 40s
        annotations:
          summary: "the reporter is stuck or slow, so reports lack the newest events: run rialto doctor"
      - alert: RialtoLogStalled
        expr: max without (reader) (rialto_reader_stalled) == 1
        for: 15s
        annotations:
          summary: "this host's log does not show the present, so its gateways take only cancels"
      - alert: RialtoSettingsDiffer
        expr: rialto_replica_differing_settings > 0
        for: 5m
        annotations:
          summary: "settings differ between hosts: rialto cluster status names them"
      - alert: RialtoCertificateExpires
        expr: rialto_health_certificate_expires_s - time() < 30 * 86400
        for: 5m
        annotations:
          summary: "a certificate expires within 30 days, or cannot be read"
      - alert: RialtoSnapshotOverdue
        expr: rialto_health_snapshots_missed > 2 and rialto_health_snapshot_age_s > 600
        annotations:
          summary: "snapshots are overdue; restarts take longer"
      - alert: RialtoArchiveOld
        expr: time() - rialto_health_archive_age_s < ((rialto_health_overdue_before_s > 0) or (rialto_health_checked_s - 5 * 86400))
        annotations:
          summary: "no day was archived for 3 trading days, or without a calendar for 5 days"
      - alert: RialtoArchiveFails
        expr: rialto_health_archive_failing_s > 0
        for: 10m
        annotations:
          summary: "a day that has ended cannot be archived"
      - alert: RialtoCopies
        expr: rialto_health_copies_state > 2
        for: 1h
        annotations:
          summary: "the copies of the days cannot be verified: rialto doctor says why"
      - alert: RialtoDamage
        expr: rialto_health_log_damage > 0 or rialto_health_archive_damage > 0 or rialto_health_copies_damage > 0
        for: 5m
        annotations:
          summary: "a log, the archive or a copy is damaged and not repaired: rialto doctor names the remedy"
      - alert: RialtoRepaired
        expr: rialto_health_log_repairs > 0
        annotations:
          summary: "damage in a log was repaired within the last day: check the disk"
      - alert: RialtoScrubOld
        expr: (rialto_health_logs_scrubbed_s > 0) < time() - 7 * 86400 or (rialto_health_archive_scrubbed_s > 0) < time() - 7 * 86400 or (rialto_health_copies_scrubbed_s > 0) < time() - 90 * 86400
        for: 1h
        annotations:
          summary: "the scrub has not ended a pass in time: raise logs.scrub_mib_per_second"
      - alert: RialtoCalendarLate
        expr: rialto_health_calendar_due_s > 0 and time() - rialto_health_calendar_due_s > 30
        for: 30s
        annotations:
          summary: "the calendar has not started or ended a day in time"
      - alert: RialtoReconciliationFails
        expr: rialto_health_reconcile_failing_s > 0
        annotations:
          summary: "the reporter's database differs from the log, or cannot be compared"
      - alert: RialtoSupervision
        expr: rialto_health_supervision_alerts > 0
        annotations:
          summary: "the last trading date has alerts of market supervision; the node's log names the reports"
      - alert: RialtoReconciliationOld
        expr: rialto_health_reconciled_s > 0 and rialto_health_reconciled_s < ((rialto_health_overdue_before_s > 0) or (rialto_health_checked_s - 5 * 86400))
        annotations:
          summary: "no day was reconciled for 3 trading days, or without a calendar for 5 days"
      - alert: RialtoBackupOld
        expr: rialto_exchange_backup_ns / 1e9 < ((rialto_health_overdue_before_s > 0) or (rialto_health_checked_s - 5 * 86400))
        for: 1h
        annotations:
          summary: "no backup was made for 3 trading days, or without a calendar for 5 days"
      - alert: RialtoRestoreNotReleased
        expr: rialto_exchange_blocked > 0
        annotations:
          summary: "keys, transfers or the market are blocked since a restore"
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
      - alert: RialtoMessagesMissing
        expr: rialto_gateway_missing_messages > 0
        annotations:
          summary: "port {{ $labels.port }} claims messages that the session lacks, so confirmed orders may be lost: run rialto doctor on this host"
      - alert: RialtoSequenceAlarm
        expr: increase(rialto_gateway_sequence_alarms_total[10m]) > 0
        annotations:
          summary: "a broker asked for messages that were never sent"
      # At night logins with the right secret are rejected too.
      - alert: RialtoWrongSecrets
        expr: increase(rialto_gateway_logins_backed_off_total[10m]) > 10 or increase(rialto_gateway_logins_rejected_total[10m]) > 10 and on (instance) min_over_time(rialto_health_day_open[11m]) == 1
        for: 1m
        annotations:
          summary: "somebody uses wrong secrets"
      - alert: RialtoRejectFlood
        expr: rialto_rejects_source_per_second >= 100
        for: 30s
        annotations:
          summary: "port {{ $labels.port }} gets {{ $value }} rejects a second, which fill the disk"
      - alert: RialtoAccessFileInvalid
        expr: increase(rialto_access_refused_total[10m]) > 0
        annotations:
          summary: "the access file is invalid; the previous lists stay in force"
      - alert: RialtoNoLeader
        expr: rialto_replica_leader == 0
        for: 10s
        annotations:
          summary: "the node hears no leader"
      - alert: RialtoClocksDiffer
        expr: rialto_replica_clock_offset_ms > 1000
        for: 1m
        annotations:
          summary: "this host's clock and another's differ by {{ $value }} ms: see rialto cluster status"
      - alert: RialtoClockOff
        expr: rialto_replica_wrong_clock == 1 or abs(rialto_health_checked_s - (rialto_sequencer_log_time_ns > 0) / 1e9) > 5 and rialto_health_commit_age_ms < 2000
        for: 15s
        annotations:
          summary: "this host's clock is far from the other hosts', or from log time"
      - alert: RialtoPathMtu
        expr: rialto_replica_small_packets_for > 0
        annotations:
          summary: "packets of full size do not reach host {{ $value }}"
      - alert: RialtoMulticastLost
        expr: rialto_link_follower_multicast_lost == 1
        for: 15s
        annotations:
          summary: "host {{ $labels.follower }} has lost this leader's multicast, and gets commands by unicast: run rialto doctor"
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
