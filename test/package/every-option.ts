import { merge } from '../../src/runtime/dcos/package-template.ts';

/*
 * Some options exclude each other, so it takes several installations to set them all. The ports are 0 because the agents
 * of the tests share one machine.
 */

const COMMON = {
  service: {
    name: '/team/etcd',
    user: 'nobody',
    service_account: 'etcd-principal',
    role: 'storage',
    log_level: 'DEBUG',
    update_strategy: 'canary',
    update_step_timeout_seconds: 300,
    bootstrap: 'new',
    bootstrap_window_seconds: 20,
  },
  node: {
    count: 3,
    cpus: 0.25,
    mem: 512,
    disk: 1024,
    disk_type: 'ROOT',
    wal_disk: 512,
    wal_disk_type: 'ROOT',
    storage: 'persistent',
    placement_constraint: '[["hostname","LIKE","agent-\\\\d"]]',
    supervisor_port: 0,
    launch_timeout_seconds: 400,
    kill_grace_seconds: 0,
  },
  etcd: {
    client_port: 0,
    peer_port: 0,
    heartbeat_interval: 200,
    election_timeout: 2000,
    snapshot_count: 5000,
    quota_backend_bytes: 67_108_864,
    auto_compaction_retention_hours: 1.5,
    compact_keep: 0,
    defragment_threshold: 50,
    defragment_window: '22:00-04:30',
    flags: '--max-txn-ops=1024 --max-request-bytes=10485760',
  },
  archive: {
    key_secret: 'archive-key',
    segment_interval_seconds: 0.5,
    full_schedule: '*/30 * * * *',
    full_after_bytes: 2 ** 33,
    proof_interval_seconds: 60,
    verify_schedule: 'none',
    spool_size_bytes: 2 ** 24,
    keep_fulls: 2,
    keep_seconds: 86_400,
    keep_thinned: 'weekly=26,monthly=12',
    given_up: 'lost-archive',
    rehearse_into: 'rehearsal',
    take_over_epoch: 3,
    restore_with_new_ca: true,
  },
  recovery: {
    unreachable_timeout_seconds: 600,
    volume_timeout_seconds: 500,
    reseed_timeout_seconds: 100,
    await_new_agents: true,
    allow_drills: true,
    auto_reseed: 'false',
    auto_reseed_max_loss_seconds: 0,
    auto_reseed_interval_seconds: 3600,
    prepare_timeout_seconds: 60,
    fence_command: '/bin/false',
    power_check_command: '/bin/false',
  },
  mesos: {
    master: 'zk://master.mesos:2181/mesos',
    master_timeout_seconds: 0,
    failover_timeout_seconds: 604_800,
  },
  scheduler: {
    zk: 'zk://master.mesos:2181/services',
    zk_auth_secret: 'zk-auth',
    zk_session_timeout_seconds: 30,
    order_key_secret: 'order-key',
    webui_url: 'https://dcos.example/service/team/etcd',
    cpus: 1,
    mem: 2048,
    image: 'registry.example/scheduler:1',
    user: 'etcd-mesos-team-etcd',
    standby: true,
    order_key_fingerprint: '0123abcd',
    hostname_pattern: 'agent-\\d+',
  },
};

const S3 = {
  s3_url: 's3://bucket/etcd',
  s3_endpoint: 'https://s3.example',
  s3_region: 'us-east-1',
  s3_path_style: true,
  s3_ca_secret: 'ca',
};

export const API_TOKEN = 'a"b\\c&<d>{{e}}$PORT0';

export const EVERY_OPTION = {
  withSecretStore: merge(COMMON, {
    service: { service_account_secret: 'etcd/principal', api_token_secret: 'api-token' },
    archive: {
      ...S3,
      s3_credentials_secret: 'aws',
      copy_s3_url: 's3://far/etcd',
      copy_s3_endpoint: 'https://far.example:9000',
      copy_s3_region: 'eu-west-1',
      copy_s3_path_style: true,
      copy_s3_ca_secret: 'ca',
      copy_s3_credentials_secret: 'aws',
      copy_key_secret: 'archive-key',
    },
    artifact: { image: 'registry.example/member:1', containerizer: 'docker' },
    mesos: { ca_secret: 'ca', use_dcos_ca: false },
  }),
  withSecretsDirectory: merge(COMMON, {
    service: { api_token_secret: 'api-token', pre_reserved_role: 'databases' },
    archive: { directory: '/mnt/archive', copy_directory: '/mnt/copy', copy_keep_seconds: 7200 },
    mesos: { password_secret: 'password' },
    scheduler: { secrets_directory: '/etc/etcd-secrets' },
  }),
  withTls: {
    service: {
      tls: 'required',
      tls_ca_certificate_secret: 'own-ca',
      tls_ca_key_secret: 'own-ca-key',
      tls_lifetime_seconds: 86_400,
      api_roles_secret: 'api-roles',
      api_certificate_secret: 'api-certificate',
      api_key_secret: 'api-key',
    },
    etcd: { root_password_secret: 'root-password' },
  },
  withInitialSnapshot: {
    recovery: { initial_snapshot: 's3://bucket/other', initial_snapshot_key_secret: 'archive-key' },
  },
  withMove: {
    recovery: {
      move_from: 'https://127.0.0.1:1',
      move_from_ca_secret: 'api-certificate',
      move_from_certificate_secret: 'api-certificate',
      move_from_key_secret: 'api-key',
    },
  },
  withPlainCredentials: merge(COMMON, {
    service: { api_token: API_TOKEN },
    archive: {
      ...S3,
      s3_access_key_id: 'test',
      s3_secret_access_key: 'testsecret',
      s3_proxy: 'http://127.0.0.1:1',
    },
    artifact: {
      use_image: false,
      uri: 'https://downloads.example/member.tar.gz',
      sha256: 'a'.repeat(64),
      etcd_version: '3.6.1',
      allow_untested_etcd: true,
      allow_defective_etcd: true,
    },
  }),
};
