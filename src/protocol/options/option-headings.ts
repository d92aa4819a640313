/** The groups in which `--help` lists the options of a service, in this order. */
export const OPTION_HEADINGS = {
  usual: 'Options:',
  mesos: 'Mesos:',
  members: 'Disks, ports and placement of the members:',
  etcd: 'Settings of etcd:',
  login: 'For an etcd with users:',
  tls: 'Certificates:',
  s3: 'For an archive in S3:',
  backups: 'Schedule and retention of backups:',
  copy: 'A second backup location:',
  archive: 'Details of the archive:',
  api: 'The HTTP API and the log:',
  state: 'The scheduler’s state, and standbys:',
  programs: 'The members’ programs, and updates:',
  repair: 'Repair and recovery:',
  start: 'A first start, a lost site, and uninstalling:',
  move: 'Moving in from another etcd:',
} as const;

export type OptionGroup = keyof typeof OPTION_HEADINGS;
