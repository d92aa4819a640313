import { describe, expect, it, test } from 'vitest';
import { ownershipOf } from '../../../src/framework/mesos/labels.ts';
import {
  launchOf,
  type MemberTaskInput,
  memberTaskInfoOf,
  memorySharesOf,
  TASK_VARIABLE,
} from '../../../src/framework/tasks/member-task.ts';
import { LAUNCH_VARIABLE, launchSchema } from '../../../src/protocol/launch.ts';
import { launchOf1 } from '../../protocol/launch-1.ts';
import { CONFIG, seat } from '../fixtures.ts';

const URI = {
  kind: 'uri',
  uri: 'http://10.0.0.9:8080/v1/artifact/etcd-mesos.tar.gz',
  sha256: 'a'.repeat(64),
} as const;

const IMAGE = { kind: 'image', image: 'etcd-mesos:0.1.0', etcdVersion: '3.6.17' } as const;

function input(changes: Partial<MemberTaskInput> = {}): MemberTaskInput {
  return {
    user: CONFIG.framework.user,
    artifact: CONFIG.artifact,
    owner: ownershipOf(seat(), { framework: 'etcd', cluster: 'cluster-1', epoch: 1 }),
    seat: seat(),
    schedulerKey: 'a2V5',
    killGraceMs: 10_000,
    resources: [{ name: 'cpus', type: 'SCALAR', scalar: { value: 0.5 } }],
    ...changes,
  };
}

describe('the task of a member', () => {
  it.each([
    ['from an archive', input({ artifact: URI })],
    ['from an image', input({ artifact: { ...IMAGE, containerizer: 'mesos' } })],
    ['in docker', input({ artifact: { ...IMAGE, containerizer: 'docker' } })],
    ['from a checkout', input()],
    ['under its own id', input({ user: 'own', artifact: { ...IMAGE, containerizer: 'mesos' } })],
    ['under its own id in docker', input({ user: 'own', artifact: { ...IMAGE, containerizer: 'docker' } })],
  ])('%s has not changed', async (what, given) => {
    const json = JSON.stringify(memberTaskInfoOf(given), null, 2);
    await expect(`${json}\n`).toMatchFileSnapshot(`../../data/golden/task-${what.replaceAll(' ', '-')}.json`);
  });

  it('has a launch document that supervisors accept, and no secrets', () => {
    expect(launchSchema.parse(launchOf(input()))).toEqual(launchOf(input()));
    expect(launchOf1.parse(launchOf(input()))).toEqual(launchOf(input()));
    const variables = memberTaskInfoOf(input()).command?.environment?.variables.map(({ name }) => name);
    expect(variables).toEqual([LAUNCH_VARIABLE, 'ETCD_MESOS_LAUNCH_MEM', TASK_VARIABLE, 'GOMEMLIMIT']);
  });

  it('quotes paths for the shell', () => {
    const artifact = { kind: 'checkout', node: "/o'pt/my node", entry: '/x;y', etcdBinary: 'etcd' } as const;
    expect(memberTaskInfoOf(input({ artifact })).command?.value).toContain(
      `set -- '/o'\\''pt/my node' --max-old-space-size=64 --max-semi-space-size=1 '/x;y' run-member\n`,
    );
  });
});

test.each([
  [256, 64],
  [320, 64],
  [448, 64],
  [2048, 256],
  [65_536, 1024],
])('supervisor and etcd share %i MiB, and a recovery gets a heap of %i', (memMb, heapMb) => {
  const { supervisorHeapMb, etcdMb } = memorySharesOf(memMb);
  expect(supervisorHeapMb).toBe(heapMb);
  expect(etcdMb).toBeGreaterThanOrEqual(64);
  expect(128 + etcdMb).toBeLessThan(memMb);
});
