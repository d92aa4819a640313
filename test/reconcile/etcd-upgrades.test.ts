import { expect, test } from 'vitest';
import { judgeVersion, parseEtcdVersion } from '../../src/protocol/etcd-versions.ts';
import { type EtcdStep, objectionToVersion } from '../../src/reconcile/versions/etcd-upgrades.ts';

const step = (from: string | null, to: string | null, cluster: string | null = null): EtcdStep => ({
  from,
  to,
  cluster,
  full: null,
  isUpdate: true,
});

test.for([
  ['another patch', step('3.5.26', '3.5.30', '3.5.0')],
  ['an older patch', step('3.5.30', '3.5.26', '3.5.0')],
  ['the next minor version', step('3.4.23', '3.5.30', '3.4.0')],
  ['the next minor version, from a safe patch version', step('3.5.26', '3.6.16', '3.5.0')],
  ['a downgrade from 3.6, which keeps all data', step('3.6.16', '3.5.36', '3.6.0')],
  ['a downgrade from 3.5 to a 3.4 that can read its data', step('3.5.36', '3.4.45', '3.5.0')],
  ['a downgrade from 3.7, which keeps all data', step('3.7.1', '3.6.16', '3.7.0')],
  ['a downgrade before the cluster version has changed', step('3.5.30', '3.4.23', '3.4.0')],
  ['a change away from a version with a serious defect', step('3.6.2', '3.6.4', '3.6.0')],
  ['the same version again, even with defects', step('3.6.2', '3.6.2', '3.6.0')],
  ['an upgrade to 3.7', step('3.6.11', '3.7.5', '3.6.0')],
  [
    'an untested version, if the operator insists',
    { ...step('3.7.5', '3.8.0', '3.7.0'), allowsUntested: true },
  ],
  ['the same version again, even if it is untested', step('3.8.0', '3.8.0', '3.8.0')],
  ['a downgrade from an untested version', step('3.8.0', '3.7.5', '3.8.0')],
  ['a change from an unknown version', step(null, '3.6.16')],
] as const)('%s is allowed', ([, of]) => {
  expect(objectionToVersion(of)).toBeNull();
});

test.for([
  [
    'an upgrade that skips a minor version',
    step('3.4.23', '3.6.16', '3.4.0'),
    'first to 3.5, then to 3.6.16',
  ],
  [
    'an upgrade before the cluster version reflects the previous upgrade',
    step('3.5.30', '3.6.16', '3.4.0'),
    'the cluster version is still 3.4',
  ],
  [
    'the next minor version from an unsafe patch version',
    step('3.5.16', '3.6.16', '3.5.0'),
    'first upgrade to 3.5.26 or',
  ],
  [
    'a downgrade after the cluster version has changed',
    step('3.5.30', '3.4.23', '3.5.0'),
    'To downgrade, restore a pre-upgrade backup',
  ],
  [
    'a downgrade while the cluster version is unknown',
    step('3.5.30', '3.4.23'),
    'To downgrade, restore a pre-upgrade backup',
  ],
  ['a version with a serious defect', step('3.5.30', '3.6.2', '3.5.0'), 'use 3.6.4 or a later 3.6'],
  ['another version with the same defect', step('3.6.0', '3.6.3', '3.6.0'), 'use 3.6.4 or a later 3.6'],
  ['a downgrade by two minor versions', step('3.7.1', '3.5.36', '3.7.0'), 'first downgrade to 3.6'],
  ['an upgrade to 3.7 from an early 3.6', step('3.6.10', '3.7.5', '3.6.0'), 'first upgrade to 3.6.11 or'],
  ['an untested version', step('3.7.5', '3.8.0', '3.7.0'), '--allow-untested-etcd'],
  ['an unknown version', step('3.5.30', null, '3.5.0'), '--artifact-etcd-version'],
] as const)('%s is rejected', ([, of, why]) => {
  expect(String(objectionToVersion(of))).toContain(why);
});

test('an upgrade to 3.6 is rejected for exactly those patch versions that have a warning about it', () => {
  const warned = (patch: number): boolean =>
    judgeVersion(parseEtcdVersion(`etcd Version: 3.5.${patch}`)).warnings.some((text) =>
      text.includes('an upgrade to 3.6'),
    );
  for (let patch = 10; patch < 40; patch += 1) {
    const refused = objectionToVersion(step(`3.5.${patch}`, '3.6.16', '3.5.0')) !== null;
    expect([patch, refused]).toEqual([patch, warned(patch)]);
  }
});

test('a rejected downgrade refers to the full backup from before the upgrade', () => {
  const full = { rollout: 'rollout-1', etcd: '3.4.23', atMs: Date.UTC(2026, 0, 2) };
  expect(String(objectionToVersion({ ...step('3.5.30', '3.4.23', '3.5.0'), full }))).toContain(
    'etcd-mesos restore --to 2026-01-02T00:00:00.000Z (the full backup of etcd 3.4.23)',
  );
});

test('a member whose etcd version is missing is not started with an older minor version', () => {
  const substitute = { ...step('3.6.16', '3.5.36', '3.6.0'), isUpdate: false };
  expect(objectionToVersion(substitute)).toContain('does not support');
});
