# Alerts for etcd-mesos. docs/monitoring.md says how to scrape the schedulers and followers.
#
# Every condition is joined with etcd_mesos_cluster_installed, which names the cluster and is 0 after an uninstall.
# Standbys report what the active scheduler does, so `max without (instance)` leaves one alert for each cluster.
# The rules are one group because each uses the results of those before it.
groups:
  - name: etcd-mesos
    interval: 15s
    rules:
      # The clusters that a scheduler reports on. The value grows with each failover, and is 0 after an uninstall.
      - record: etcd_mesos:generation
        expr: |
          max without (instance) (
            etcd_mesos_scheduler_generation
            * ignoring (framework, cluster_uuid) group_left (framework, cluster_uuid) etcd_mesos_cluster_installed
          )

      # The clusters that should have a scheduler: those seen within a day, and after that for as long as their targets
      # are down. Then jobs that have never reported, and a nameless cluster if nothing is scraped at all.
      - record: etcd_mesos:expected
        expr: |
          last_over_time(etcd_mesos:generation[1d])
          or (etcd_mesos:expected{framework!=""} and ignoring (framework, cluster_uuid) max without (instance) (up == 0))
          or ignoring (framework, cluster_uuid) group without (instance) (up{job=~"etcd-mesos-scheduler.*"})
          or on () absent(up{job=~"etcd-mesos-follower.*"})

      # What `status` shows, by code. `npm run docs` writes the patterns of codes below, from the table of problems.
      - record: etcd_mesos:problems
        expr: |
          max without (instance) (
            (etcd_mesos_warnings or etcd_mesos_blocked or etcd_mesos_notices or etcd_mesos_conditions)
            * ignoring (framework, cluster_uuid, code) group_left (framework, cluster_uuid) etcd_mesos_cluster_installed
          ) > 0

      # The alerts that are firing, with only the labels of their conditions.
      - record: etcd_mesos:firing
        expr: |
          max without (alertstate, severity) (ALERTS{alertname=~"EtcdMesos.+", alertstate="firing"})

      # A scheduler that is absent or has just started is no evidence that a problem is over. These alerts go on.
      - record: etcd_mesos:held
        expr: |
          etcd_mesos:firing and on (cluster_uuid) (
            etcd_mesos:expected > 0 unless on (cluster_uuid) (etcd_mesos:generation == etcd_mesos:generation offset 2m)
          )

      - alert: EtcdMesosSchedulerAbsent
        expr: |
          etcd_mesos:expected > 0 unless on (cluster_uuid) etcd_mesos:generation{cluster_uuid!=""}
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: 'No scheduler reports on {{ or $labels.framework $labels.job "any cluster" }}.'
          description: Nothing is repaired or archived. Run etcd-mesos status --direct, and start a scheduler.
          runbook_url: docs/troubleshoot.md#etcdmesosschedulerabsent

      - alert: EtcdMesosSchedulerRestarting
        expr: |
          etcd_mesos:generation - min_over_time(etcd_mesos:generation[30m]) >= 5
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosSchedulerRestarting"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The scheduler of {{ $labels.framework }} has been replaced five times in 30 minutes.'
          description: Other alerts may be late or missing. Read the last lines of its log.
          runbook_url: docs/troubleshoot.md#etcdmesosschedulerrestarting

      - alert: EtcdMesosSchedulerStuck
        expr: |
          etcd_mesos:problems{code=~"decision-refused|scheduler-stuck|state-not-stored"}
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosSchedulerStuck"}
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The scheduler of {{ $labels.framework }} is stuck: {{ $labels.code }}.'
          description: Nothing is repaired, and the health of the cluster is unknown. Run etcd-mesos status.
          runbook_url: docs/troubleshoot.md#etcdmesosschedulerstuck

      - alert: EtcdMesosNoQuorum
        expr: |
          max without (instance) (
            (etcd_mesos_cluster_spare_voters < bool 0)
            * ignoring (framework, cluster_uuid) group_left (framework, cluster_uuid) etcd_mesos_cluster_installed
          ) > 0
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosNoQuorum"}
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.framework }} has no quorum that is known to serve.'
          description: Clients probably cannot read or write. Run etcd-mesos status.
          runbook_url: docs/troubleshoot.md#etcdmesosnoquorum

      - alert: EtcdMesosRecoveryNeedsOperator
        expr: |
          max without (instance) (
            max without (state) (etcd_mesos_recovery_outage{state=~"asking|stuck"})
            * ignoring (framework, cluster_uuid) group_left (framework, cluster_uuid) etcd_mesos_cluster_installed
          ) > 0
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosRecoveryNeedsOperator"}
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.framework }} will not recover by itself.'
          description: Run etcd-mesos recover.
          runbook_url: docs/troubleshoot.md#etcdmesosrecoveryneedsoperator

      - alert: EtcdMesosMoveNeedsOperator
        expr: |
          etcd_mesos:problems{code=~"cluster-moved|move-etcd-fails|move-from-differs|move-needs-approval|move-ports-closed|old-cluster-fenced|old-cluster-writable"}
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosMoveNeedsOperator"}
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The move into {{ $labels.framework }} is in trouble: {{ $labels.code }}.'
          description: Either no cluster takes writes, or two do. Run etcd-mesos status.
          runbook_url: docs/troubleshoot.md#etcdmesosmoveneedsoperator

      - alert: EtcdMesosMemberDown
        expr: |
          max without (instance) (
            etcd_mesos_slot_down
            * ignoring (framework, cluster_uuid, slot) group_left (framework, cluster_uuid) etcd_mesos_cluster_installed
          ) > 0
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosMemberDown"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.slot }} of {{ $labels.framework }} is not serving.'
          description: The cluster survives fewer failures than its size is meant for. Run etcd-mesos status.
          runbook_url: docs/troubleshoot.md#etcdmesosmemberdown

      - alert: EtcdMesosEtcdAlarm
        expr: |
          max without (instance) (
            etcd_mesos_etcd_alarms
            * ignoring (framework, cluster_uuid, alarm) group_left (framework, cluster_uuid) etcd_mesos_cluster_installed
          ) > 0
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosEtcdAlarm"}
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.framework }} has the alarm {{ $labels.alarm }}.'
          description: etcd rejects writes. Run etcd-mesos alarm list.
          runbook_url: docs/troubleshoot.md#etcdmesosetcdalarm

      - alert: EtcdMesosMembersDiffer
        expr: |
          max without (instance) (
            etcd_mesos_members_differing
            * ignoring (framework, cluster_uuid) group_left (framework, cluster_uuid) etcd_mesos_cluster_installed
          ) > 0
          or ignoring (alertname) (
            etcd_mesos:firing{alertname="EtcdMesosMembersDiffer"} and on (cluster_uuid) (
              etcd_mesos_cluster_installed == 1
              and ignoring (framework, cluster_uuid) etcd_mesos_members_compared_timestamp_seconds == 0
            )
          )
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosMembersDiffer"}
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'The members of {{ $labels.framework }} have different data.'
          description: Clients may read inconsistent data. Run etcd-mesos status --warnings.
          runbook_url: docs/troubleshoot.md#etcdmesosmembersdiffer

      # One follower of a job that writes is enough, unless another refuses the archive: its etcd may then have no backups.
      - alert: EtcdMesosArchiveStalled
        expr: |
          max without (instance) (
            (
              (
                etcd_mesos_archive_lag_seconds > 60
                or max without (state) (etcd_mesos_archive_state{state=~"away|refused"})
              )
              unless up{job=~"etcd-mesos-follower.*"}
            )
            * ignoring (framework, cluster_uuid) group_left (framework, cluster_uuid) etcd_mesos_cluster_installed
          ) > 0
          or (
            group without (instance) (up{job=~"etcd-mesos-follower.*"})
            unless on (job) (etcd_mesos_follower_archiving == 1 and etcd_mesos_archive_lag_seconds <= 60)
          )
          or group without (instance, state) (etcd_mesos_archive_state{job=~"etcd-mesos-follower.*", state="refused"} == 1)
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosArchiveStalled", framework!=""}
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'New revisions of {{ or $labels.framework $labels.job }} are not being archived.'
          description: They are lost if the disks are. Run etcd-mesos backup status.
          runbook_url: docs/troubleshoot.md#etcdmesosarchivestalled

      # While no follower of the job archives, ArchiveStalled says so.
      - alert: EtcdMesosStandbyDown
        expr: |
          (
            group by (job, instance) (
              up{job=~"etcd-mesos-follower.*"} == 0
              or etcd_mesos_warnings{job=~"etcd-mesos-follower.*", code=~"etcd-away|archive-away"} > 0
            )
            and on (job) etcd_mesos_follower_archiving == 1
          )
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosStandbyDown"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The backup follower at {{ $labels.instance }} could not take over.'
          description: It is down, or cut off from etcd or the archive. Run etcd-mesos backup status on its host.
          runbook_url: docs/troubleshoot.md#etcdmesosstandbydown

      - alert: EtcdMesosTestRestoreFailed
        expr: |
          max without (instance) (
            etcd_mesos_archive_last_verification_problems
            * ignoring (framework, cluster_uuid) group_left (framework, cluster_uuid) etcd_mesos_cluster_installed
          ) > 0
          or ignoring (alertname) (
            etcd_mesos:firing{alertname="EtcdMesosTestRestoreFailed"} and on (cluster_uuid) (
              etcd_mesos_cluster_installed == 1
              and ignoring (framework, cluster_uuid) etcd_mesos_archive_last_verification_timestamp_seconds == 0
              and ignoring (framework, cluster_uuid) etcd_mesos_archive_configured == 1
              unless on (job, instance) etcd_mesos_follower_role{role="writer"} == 0
            )
          )
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosTestRestoreFailed"}
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The last test restore of {{ $labels.framework }} has failed.'
          description: The archive may not restore the cluster. Run etcd-mesos backup verify.
          runbook_url: docs/troubleshoot.md#etcdmesostestrestorefailed

      - alert: EtcdMesosNoUsableBackup
        expr: |
          etcd_mesos:problems{code=~"archive-format-unknown|archive-full-old|archive-full-unverified|archive-incomplete"}
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosNoUsableBackup"}
        for: 30m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.framework }} has no recent full backup that it can use: {{ $labels.code }}.'
          description: Run etcd-mesos backup status.
          runbook_url: docs/troubleshoot.md#etcdmesosnousablebackup

      - alert: EtcdMesosWritesMayBeLost
        expr: |
          etcd_mesos:problems{code=~"loss-possible"}
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosWritesMayBeLost"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'A recovery of {{ $labels.framework }} may have lost writes.'
          description: Run etcd-mesos recovery show.
          runbook_url: docs/troubleshoot.md#etcdmesoswritesmaybelost

      - alert: EtcdMesosCopyStalled
        expr: |
          etcd_mesos:problems{code=~"archive-copy-behind|archive-copy-damaged|archive-copy-stalled"}
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosCopyStalled"}
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The copy of the archive of {{ $labels.framework }} is not current: {{ $labels.code }}.'
          description: The newest writes are in one place only. Run etcd-mesos backup status.
          runbook_url: docs/troubleshoot.md#etcdmesoscopystalled

      - alert: EtcdMesosDiskNearlyFull
        expr: |
          etcd_mesos:problems{code=~"disk-nearly-full"}
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosDiskNearlyFull"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'A disk of {{ $labels.framework }} is nearly full.'
          description: etcd exits when it is full. Run etcd-mesos status --warnings to see which.
          runbook_url: docs/troubleshoot.md#etcdmesosdisknearlyfull

      - alert: EtcdMesosSlowDisk
        expr: |
          etcd_mesos:problems{code=~"slow-disk"}
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosSlowDisk"}
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'A disk of {{ $labels.framework }} is too slow for etcd.'
          description: Run etcd-mesos status --warnings to see which.
          runbook_url: docs/troubleshoot.md#etcdmesosslowdisk

      # The second condition needs the proxies' own metrics, and also covers proxies that no scheduler hears.
      - alert: EtcdMesosProxyCutOff
        expr: |
          etcd_mesos:problems{code=~"proxy-cut-off|proxy-locked-out"}
          or etcd_mesos_proxy_ready == 0
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosProxyCutOff", code!=""}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'A proxy cannot serve: {{ or $labels.instance $labels.framework }}.'
          description: Its clients are not served. Run etcd-mesos status --warnings.
          runbook_url: docs/troubleshoot.md#etcdmesosproxycutoff

      - alert: EtcdMesosMesosUnreachable
        expr: |
          max without (instance) (
            (etcd_mesos_mesos_subscribed == bool 0)
            * ignoring (framework, cluster_uuid) group_left (framework, cluster_uuid) etcd_mesos_cluster_installed
          ) > 0
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosMesosUnreachable"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The scheduler of {{ $labels.framework }} is not subscribed to Mesos.'
          description: No member can be relaunched or replaced. Run etcd-mesos status.
          runbook_url: docs/troubleshoot.md#etcdmesosmesosunreachable

      - alert: EtcdMesosDrillFailed
        expr: |
          max without (instance) (
            etcd_mesos_drill_failed
            * ignoring (framework, cluster_uuid, drill, place) group_left (framework, cluster_uuid) etcd_mesos_cluster_installed
          ) > 0
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosDrillFailed"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The drill {{ $labels.drill }} of {{ $labels.framework }} has failed.'
          description: Run etcd-mesos drill history.
          runbook_url: docs/troubleshoot.md#etcdmesosdrillfailed

      - alert: EtcdMesosDrillOverdue
        expr: |
          max without (instance) (
            (time() - (max without (place) (etcd_mesos_last_drill_timestamp_seconds) > 0) > bool 30 * 86400)
            * ignoring (framework, cluster_uuid) group_left (framework, cluster_uuid) etcd_mesos_cluster_installed
          ) > 0
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosDrillOverdue"}
        for: 1h
        labels:
          severity: info
        annotations:
          summary: 'No drill of {{ $labels.framework }} has finished for 30 days.'
          description: Run etcd-mesos drill run.
          runbook_url: docs/troubleshoot.md#etcdmesosdrilloverdue

      - alert: EtcdMesosWarning
        expr: |
          etcd_mesos:problems{code!~"adopting|adoption-contradiction|adoption-incomplete|agent-draining|agent-files-unknown|archive-away|archive-behind|archive-copy-behind|archive-copy-damaged|archive-copy-stalled|archive-copy-unproven|archive-format-unknown|archive-full-old|archive-full-unverified|archive-in-use|archive-incomplete|archive-refused|archive-unchecked|archive-unfenced|archive-unproven|archive-verification-failed|archive-watched|artifact-missing|backups-on-own-disk|backups-share-disk|ca-file-unused|ca-key-single|ca-pem-outdated|certificate-expired|cluster-moved|cluster-open|corrupt|cure-lacks-room|decision-refused|decommission-waits|defragment-given-up|defragment-waits|deploy-paused|disk-nearly-full|disk-space-unknown|disruption-given-up|disruption-waits|downgrade-enabled|drill-failed|drill-unproven|etcd-alarm|etcd-away|etcd-defects|etcd-refused|foreign-member|foreign-reservations|foreign-volume|forming|gap-unchecked|launch-backs-off|launches-fail|learner-empty|learner-lags|loss-possible|member-away|member-failed|member-in-doubt|member-lost-files|member-paused|member-unhealthy|member-without-place|members-differ|mesos-unchecked|mesos-unreachable|move-etcd-fails|move-from-differs|move-from-removed|move-needs-approval|move-ports-closed|move-waits|name-backs-off|needs-user|no-free-host|no-later-window|no-quorum|no-space|not-authorized|offers-never-fit|old-cluster-fenced|old-cluster-unusable|old-cluster-writable|old-data-kept|old-disk-unread|old-scheme-open|older-supervisor|order-failed|order-refused|order-unanswered|peer-url-differs|place-incomplete|plan-stopped|proxy-cut-off|proxy-locked-out|quorum-unconfirmed|quota-reached|record-in-doubt|recovering|recovery-impossible|recovery-needs-approval|recovery-paused|recovery-waits|restart-loses-data|restore-unproven|scheduler-stuck|single-member|size-waits|slow-disk|state-not-stored|supervisor-silent|surplus-kept|taking-over|tls-option-off|tls-waits|too-large-to-hash|uninstall-cancelled|uninstall-stops-members|uninstall-unarchived|uninstall-waits|uninstalling|unknown-reservations|unknown-tasks|unsafe|update-failed|update-pending|update-refused|update-waits|users-unread|volume-blank|volume-may-be-needed|voters-missing|waits-for-full|waits-for-name|waits-for-offers|waits-for-successor|waits-for-volume"}
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosWarning"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.framework }} has the warning {{ $labels.code }}.'
          description: Run etcd-mesos status --warnings, or for a follower, etcd-mesos backup status.
          runbook_url: docs/troubleshoot.md#etcdmesoswarning

      - alert: EtcdMesosBlocked
        expr: |
          etcd_mesos:problems{code=~"adopting|adoption-contradiction|adoption-incomplete|agent-draining|artifact-missing|certificate-expired|cure-lacks-room|decommission-waits|defragment-given-up|defragment-waits|deploy-paused|disruption-given-up|disruption-waits|downgrade-enabled|etcd-refused|foreign-member|foreign-reservations|foreign-volume|forming|launch-backs-off|launches-fail|learner-empty|learner-lags|member-away|member-failed|member-in-doubt|member-paused|member-without-place|move-from-removed|name-backs-off|needs-user|no-free-host|no-later-window|not-authorized|offers-never-fit|old-cluster-unusable|old-data-kept|old-disk-unread|older-supervisor|order-failed|order-refused|order-unanswered|peer-url-differs|place-incomplete|plan-stopped|quota-reached|record-in-doubt|recovering|recovery-paused|recovery-waits|restart-loses-data|size-waits|supervisor-silent|surplus-kept|taking-over|tls-waits|uninstall-cancelled|uninstall-stops-members|uninstall-unarchived|uninstall-waits|unknown-reservations|unknown-tasks|unsafe|update-failed|update-refused|update-waits|volume-blank|volume-may-be-needed|waits-for-full|waits-for-name|waits-for-offers|waits-for-successor|waits-for-volume"}
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosBlocked"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The scheduler of {{ $labels.framework }} is waiting: {{ $labels.code }}.'
          description: Run etcd-mesos status.
          runbook_url: docs/troubleshoot.md#etcdmesosblocked

      - alert: EtcdMesosNotice
        expr: |
          etcd_mesos:problems{code=~"ca-file-unused|ca-key-single|ca-pem-outdated|cluster-open|disk-space-unknown|move-waits|old-scheme-open|tls-option-off"}
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosNotice"}
        for: 1h
        labels:
          severity: info
        annotations:
          summary: '{{ $labels.framework }} has the notice {{ $labels.code }}.'
          description: Run etcd-mesos tls status.
          runbook_url: docs/troubleshoot.md#etcdmesosnotice

      # The causes have alerts of their own, so this one pages nobody.
      - alert: EtcdMesosDataNotSafe
        expr: |
          max without (instance) (
            etcd_mesos_data_safe{verdict!="yes"}
            * ignoring (framework, cluster_uuid, verdict) group_left (framework, cluster_uuid) etcd_mesos_cluster_installed
          ) > 0
          or ignoring (alertname) etcd_mesos:held{alertname="EtcdMesosDataNotSafe"}
        for: 1h
        labels:
          severity: info
        annotations:
          summary: 'Is the data of {{ $labels.framework }} safe: {{ $labels.verdict }}.'
          description: Run etcd-mesos status --warnings.
          runbook_url: docs/troubleshoot.md#etcdmesosdatanotsafe
