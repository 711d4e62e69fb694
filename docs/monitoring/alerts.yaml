# Alert rules for Prometheus, for any number of ensembles. They need the labels
# job="zookeeper" and ensemble, which zkctl inventory targets prints. Servers
# without the label ensemble count as one ensemble, with the name of the job.
# Apache ZooKeeper's PrometheusMetricsProvider shows the same names of metrics.
groups:
  - name: zookeeper
    rules:
      - alert: ZooKeeperServerDown
        expr: up{job="zookeeper"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#a-server-is-down
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} does not answer"
          description: "zkctl status shows the ensemble; on the host, zkctl server status and the log say more."

      - alert: ZooKeeperAllServersDown
        expr: max by (job, ensemble) (up{job="zookeeper"}) == 0 or absent(up{job="zookeeper"})
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#a-server-is-down
          summary: "{{ or $labels.ensemble $labels.job }}: no server answers"
          description: "zkctl doctor says why. If the servers run, Prometheus does not reach or discover them."

      # Apache's servers show no quorum_size while they look for a leader.
      - alert: ZooKeeperNoLeader
        expr: >-
          max by (job, ensemble) (max_over_time(quorum_size{job="zookeeper"}[1d]))
          and on (job, ensemble) max by (job, ensemble) (up{job="zookeeper"}) == 1
          unless on (job, ensemble) count by (job, ensemble) (leader_uptime{job="zookeeper"})
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#no-quorum
          summary: "{{ or $labels.ensemble $labels.job }}: no server leads: nothing can be written"
          description: "A majority of the voters has to be up and to reach each other on the election and quorum ports."

      - alert: ZooKeeperTwoLeaders
        expr: count by (job, ensemble) (leader_uptime{job="zookeeper"}) > 1
        for: 2m
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#two-leaders
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $value }} servers lead: they are not one ensemble"

      - alert: ZooKeeperFollowersMissing
        expr: >-
          max by (job, ensemble) (synced_followers{job="zookeeper"} - synced_non_voting_followers{job="zookeeper"})
          < max by (job, ensemble) (quorum_size{job="zookeeper"}) - 1
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/troubleshoot.md#check-the-ensemble
          summary: "{{ or $labels.ensemble $labels.job }}: only {{ $value }} followers that vote are in sync with the leader"

      - alert: ZooKeeperSurvivesNoFailure
        expr: tolerated_failures{job="zookeeper"} == 0 and tolerated_failures_limit{job="zookeeper"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/troubleshoot.md#tolerated-failures
          summary: "{{ or $labels.ensemble $labels.job }}: the ensemble serves, but may not survive the failure of another server"
          description: "A voter is missing, or a quorum port is closed. zkctl doctor says which. Restart no server until then."

      - alert: ZooKeeperObserversMissing
        expr: >-
          max by (job, ensemble) (synced_observers{job="zookeeper"})
          < max by (job, ensemble) (max_over_time(synced_observers{job="zookeeper"}[1d]))
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/troubleshoot.md#check-the-ensemble
          summary: "{{ or $labels.ensemble $labels.job }}: only {{ $value }} observers are in sync with the leader, fewer than in the last day"

      - alert: ZooKeeperElections
        expr: increase(looking_count{job="zookeeper"}[15m]) > 3
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#flapping
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} looked for a leader {{ $value | humanize }} times in 15 minutes"

      - alert: ZooKeeperSlowDisk
        expr: >-
          rate(fsynctime_sum{job="zookeeper"}[5m])
          / rate(fsynctime_count{job="zookeeper"}[5m]) > 100
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#slow-fsync
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }}: a sync of the transaction log takes {{ $value | humanize }} ms on average"
          description: "Every write waits for it. Give dataLogDir a disk of its own."

      # Apache's servers do not report the free space.
      - alert: ZooKeeperDiskFills
        expr: >-
          data_dir_free_bytes{job="zookeeper"} / data_dir_total_bytes{job="zookeeper"} < 0.1
          or data_log_dir_free_bytes{job="zookeeper"} / data_log_dir_total_bytes{job="zookeeper"} < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#disk-filling
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }}: only {{ $value | humanizePercentage }} of a data disk is free"
          description: "The server stops when its disk is full. zkctl purge deletes old snapshots and logs."

      - alert: ZooKeeperSlowReads
        expr: readlatency{job="zookeeper", quantile="0.99"} > 100
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/troubleshoot.md#requests-are-slow
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }}: one read in a hundred takes longer than {{ $value }} ms"

      - alert: ZooKeeperSlowWrites
        expr: updatelatency{job="zookeeper", quantile="0.99"} > 500
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/troubleshoot.md#requests-are-slow
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }}: one write in a hundred takes longer than {{ $value }} ms"

      - alert: ZooKeeperRequestsPileUp
        expr: outstanding_requests{job="zookeeper"} > 500
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#requests-wait
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }}: {{ $value }} requests wait for their answers"

      - alert: ZooKeeperDigestMismatch
        expr: increase(digest_mismatches_count{job="zookeeper"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/disasters.md#inconsistent-data
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }}: its tree differs from the leader's"
          description: "A server of zkctl's copies the leader's state by itself; zkctl status shows it. One of Apache's goes on with the wrong tree: while the others have a quorum stop it, move version-2 of its data directories aside and start it."

      # Conditions: what a server of zkctl's says is wrong with it. zkctl status shows the
      # sentence and what to do. Apache's servers have none.
      - alert: ZooKeeperTreeDiffers
        expr: condition_tree_differs{job="zookeeper"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#tree-differs
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} does not serve: its tree differs from that of the ensemble"
          description: "zkctl status says whether it copies the state by itself or waits for you."

      - alert: ZooKeeperFilesGone
        expr: condition_files_gone{job="zookeeper"} > 0
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#files-gone
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} has its data only in memory: its files were deleted, moved or unmounted"
          description: "Do not stop the server or reboot its host. zkctl status names the path, and zkctl restart --rescue writes the data to disk again."

      - alert: ZooKeeperKeptOut
        expr: condition_kept_out{job="zookeeper"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#kept-out
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }}: the other servers do not let it take part"
          description: "zkctl status says why, and what to do."

      - alert: ZooKeeperGivenUp
        expr: condition_given_up{job="zookeeper"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#given-up
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} was given up by zkctl recover, and no longer serves"
          description: "Take its address out of the clients' settings and the monitoring."

      - alert: ZooKeeperTwoHistories
        expr: condition_two_histories{job="zookeeper"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#two-histories
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }}: a recovered ensemble and servers that it has given up both run"
          description: "zkctl status names the other side. Stop the side that is not needed."

      - alert: ZooKeeperForeignServer
        expr: condition_foreign_server{job="zookeeper"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#foreign-server
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} keeps out a server that has the history of another ensemble"
          description: "zkctl status says which server, and how to choose between the two histories."

      - alert: ZooKeeperDuplicateServer
        expr: condition_duplicate_server{job="zookeeper"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#duplicate-server
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} keeps out a replaced or copied server that has the id of a member"
          description: "zkctl status says at which address it runs. Stop it there."

      - alert: ZooKeeperWaitsForVoters
        expr: condition_waits_for_voters{job="zookeeper"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#waits-for-voters
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} has no vote and waits for others to elect a leader"
          description: "zkctl status says which servers are needed."

      - alert: ZooKeeperCertificateExpires
        expr: condition_certificate_expires{job="zookeeper"} > 0
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#certificate-expires
          summary: "{{ or $labels.ensemble $labels.job }}: a TLS certificate of {{ $labels.instance }} expires within 14 days, or has expired"
          description: "zkctl status says when. zkctl tls rotate --due renews the certificates that zkctl created."

      - alert: ZooKeeperCertificateInvalid
        expr: condition_certificate_invalid{job="zookeeper"} > 0
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#certificate-invalid
          summary: "{{ or $labels.ensemble $labels.job }}: a TLS certificate of {{ $labels.instance }} has expired or is not valid yet"
          description: "New connections fail, and the ensemble may not survive an election. zkctl tls rotate renews the certificates that zkctl created."

      - alert: ZooKeeperDigestsUnfit
        expr: condition_digests_unfit{job="zookeeper"} > 0
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#digests-unfit
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} cannot compare its tree: the leader's digests do not fit the leader's own tree"
          description: "Some releases of Apache ZooKeeper compute them wrongly. zkctl status says what to do."

      - alert: ZooKeeperMemoryLow
        expr: condition_memory_low{job="zookeeper"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#memory-low
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} is near its memory limit"
          description: "zkctl status says which limit it is, and what to do."

      - alert: ZooKeeperDiskTooSmall
        expr: condition_disk_too_small{job="zookeeper"} > 0
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#disk-too-small
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} refuses writes that add to the tree, because its disk is too small"
          description: "Free space on the disk of dataDir, enlarge it, or delete znodes."

      - alert: ZooKeeperDiskStalled
        expr: condition_disk_stalled{job="zookeeper"} > 0
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#disk-stalled
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }}: the disk does not finish its writes"
          description: "Check the disks of dataLogDir and dataDir. The server continues by itself when they work again."

      - alert: ZooKeeperLinkUnsteady
        expr: condition_link_unsteady{job="zookeeper"} > 0
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#link-unsteady
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }}: a link to another server falls silent repeatedly"
          description: "zkctl doctor names the link. Look for packet loss and a wrong MTU."

      - alert: ZooKeeperQuorumPortClosed
        expr: condition_quorum_port_closed{job="zookeeper"} > 0
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#quorum-port-closed
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }}: cannot connect to the quorum port of another server"
          description: "zkctl doctor names the address. Open it in the firewalls before that server has to lead."

      - alert: ZooKeeperClientsDropped
        expr: condition_clients_dropped{job="zookeeper"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#clients-dropped
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }}: a client loses its connection at every attempt"
          description: "zkctl doctor names the client and the cause."

      - alert: ZooKeeperCPUThrottled
        expr: condition_cpu_throttled{job="zookeeper"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#cpu-throttled
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} keeps being paused by its CPU quota"
          description: "zkctl doctor names the quota. Raise or remove it."

      - alert: ZooKeeperMemoryFull
        expr: condition_memory_full{job="zookeeper"} > 0
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#memory-full
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} is at its memory limit: writes that add to the tree are refused"
          description: "Reads and deletions work. Delete znodes, or give the servers more memory. zkctl status says more."

      - alert: ZooKeeperConnectionsFull
        expr: condition_connections_full{job="zookeeper"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#connections-full
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} refuses new clients"
          description: "zkctl status names the limit, and zkctl clients shows who has the connections."

      - alert: ZooKeeperSnapshotsFail
        expr: increase(snapshot_error_count{job="zookeeper"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/troubleshoot.md#the-disk-is-full
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }}: a snapshot could not be written; the log grows until one is"

      - alert: ZooKeeperBackupOverdue
        expr: max by (job, ensemble) (backup_deadline_timestamp_seconds{job="zookeeper"}) < time()
        for: 10m
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#backup-overdue
          summary: "{{ or $labels.ensemble $labels.job }}: no host has made its scheduled backup in time"
          description: "zkctl doctor says why, and zkctl status shows the age of the last good backup."

      - alert: ZooKeeperBackupFails
        expr: backup_failed{job="zookeeper"} > 0 or backup_deadline_timestamp_seconds{job="zookeeper"} < time()
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#backup-fails
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }}: the scheduled backup or its copy has failed, or did not run"

      - alert: ZooKeeperConnectionsRefused
        expr: rate(connection_rejected{job="zookeeper"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/limits.md#clients
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} refuses connections: maxClientCnxns, maxCnxns or connection_throttle_tokens is reached"

      - alert: ZooKeeperSessionsExpire
        expr: rate(stale_sessions_expired{job="zookeeper"}[5m]) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#sessions-expired
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $value | humanize }} sessions a second expire: clients do not reach the ensemble in their timeouts"

      - alert: ZooKeeperFileDescriptors
        expr: open_file_descriptor_count{job="zookeeper"} / max_file_descriptor_count{job="zookeeper"} > 0.85
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/findings.md#open-files-limit
          summary: "{{ or $labels.ensemble $labels.job }}: {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors"

      - alert: ZooKeeperQuotaExceeded
        expr: increase(quota_exceeded_error_per_namespace{job="zookeeper", key!="zookeeper"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/zkctl/zkctl/blob/main/docs/reference/limits.md#znodes-and-transactions
          summary: "{{ or $labels.ensemble $labels.job }}: writes below /{{ $labels.key }} are refused: its quota is used up"
