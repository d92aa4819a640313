import { expect, test } from 'vitest';
import { judgeEnvironment } from '../../../src/install/start/systemd-edits.ts';

const problemsWith = (variables: Readonly<Record<string, string>>): readonly string[] =>
  judgeEnvironment({ role: 'scheduler', service: 'etcd' }, { archive: '/backups' }, variables, '').problems;

test.for([
  [{ ETCD_MESOS_ARCHIVE_KEYFILE: '/key' }, 'unknown option ETCD_MESOS_ARCHIVE_KEYFILE'],
  [{ ETCD_MESOS_BACKUP_KEY: '/key' }, 'ETCD_MESOS_BACKUP_KEY looks like a key'],
  [{ ETCD_MESOS_ARCHIVE_COPY: '$HOME/copy' }, 'no shell has replaced $HOME'],
  [{ NODE_COUNT: '3', NODE_MEM: '4096' }, 'NODE_MEM'],
  [{ NODE_COUNT: '3', NODE_CPUS: '1' }, 'Set ETCD_MESOS_CPUS instead.'],
] as const)('a scheduler is not restarted with %j in its unit', ([variables, reason]) => {
  expect(problemsWith(variables)).toEqual([expect.stringContaining(reason)]);
});

test('a unit may set options, and have other programs’ variables', () => {
  expect(problemsWith({ ETCD_MESOS_ARCHIVE_KEEP: '7d', SSH_KEY: '/key' })).toEqual([]);
});
