import { spawn } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { OrderBody } from '../../src/protocol/orders.ts';
import { until } from '../wait.ts';
import { etcdBinaries } from './binaries.ts';
import {
  createSupervisedMember,
  isAlive,
  resume,
  type SupervisedMember,
  TOKEN,
} from './supervised-member.ts';

/** Launch settings for a second member with its own seat. */
const OTHER_SEAT = {
  slot: 'etcd-1',
  seat: 'seat-2',
  volume: { path: 'volume', id: 'volume-2' },
} as const;

describe.for(etcdBinaries().map((binary) => [binary.version.text, binary] as const))(
  'etcd %s',
  ([, binary]) => {
    let member: SupervisedMember;
    beforeEach(async () => {
      member = await createSupervisedMember(binary.path);
    });
    afterEach(async () => await member.close());

    test('a cluster with one member is formed, and its identity is in the status and on the volume', async () => {
      await member.start();
      expect(await member.status()).toMatchObject({
        phase: 'idle',
        identity: null,
        probe: null,
        problem: null,
      });
      const status = await member.bootstrap();
      expect(status).toMatchObject({
        phase: 'running',
        problem: null,
        dataProblem: null,
        fence: { epoch: 1, generation: 1 },
        identity: { epoch: 1, attempt: 1, token: TOKEN, started: true },
        etcd: { version: binary.version.text, restarts: 0, lastExit: null },
      });
      expect(status.identity?.clusterId).toBe(status.probe?.clusterId);
      expect(status.identity?.memberId).toBe(status.probe?.memberId);
      expect(status.probe?.confirmedMembers).toHaveLength(1);
    });

    test('L0: a killed etcd is restarted with its data', async () => {
      await member.start();
      const before = await member.bootstrap();
      process.kill(before.etcd?.pid ?? Number.NaN, 'SIGKILL');
      const after = await member.statusWhere(
        'etcd is serving again',
        ({ probe, etcd }) => probe !== null && (etcd?.restarts ?? 0) > 0,
      );
      expect(after.etcd).toMatchObject({ restarts: 1, lastExit: { code: null, signal: 'SIGKILL' } });
      expect(after.identity).toEqual(before.identity);
      expect(after.problem).toBeNull();
    });

    test('etcd is killed with its supervisor, and the next supervisor resumes the member', async () => {
      await member.start();
      const before = await member.bootstrap();
      const pid = before.etcd?.pid ?? 0;
      expect(isAlive(pid)).toBe(true);
      member.signal('SIGKILL');
      await member.ended;
      await until('etcd has exited', 5000, async () => !isAlive(pid));
      await member.start();
      const { clusterId = null, memberId = null } = before.identity ?? {};
      expect(await member.status()).toMatchObject({
        phase: 'stopped',
        identity: before.identity,
        floor: before.floor,
      });
      expect(await member.order(resume({ clusterId, memberId, floor: before.floor }))).toMatchObject({
        outcome: 'done',
      });
      const after = await member.statusWhere('etcd is serving again', ({ probe }) => probe !== null);
      expect(after.identity).toEqual(before.identity);
    });

    test('etcd is killed with its supervisor also if setpriv is as old as on RHEL 8', async () => {
      const refusal = '#!/bin/sh\necho "setpriv: unrecognized option $1" >&2; exit 1';
      await writeFile(join(member.sandbox, 'setpriv'), refusal, { mode: 0o755 });
      await member.start({ env: { PATH: `${member.sandbox}:/usr/bin:/bin` } });
      const pid = (await member.bootstrap()).etcd?.pid ?? Number.NaN;
      // A stopped etcd cannot notice that its output is closed, so only the kernel can end it.
      process.kill(pid, 'SIGSTOP');
      member.signal('SIGKILL');
      await member.ended;
      await until('etcd has exited', 5000, async () => !isAlive(pid));
    });

    test('SIGTERM stops etcd first, then the supervisor with exit code 0', async () => {
      await member.start();
      const { etcd } = await member.bootstrap();
      member.signal('SIGTERM');
      expect(await member.ended).toMatchObject({ code: 0, signal: null });
      expect(isAlive(etcd?.pid ?? 0)).toBe(false);
    });

    test('a new supervisor kills any etcd that still uses the volume', async () => {
      await member.start();
      await member.bootstrap();
      member.signal('SIGTERM');
      await member.ended;
      // Start an orphaned etcd without our environment variables. It can be identified only by its open files.
      const orphan = spawn(
        binary.path,
        [
          '--name=etcd-0',
          `--data-dir=${join(member.volumePath, 'epoch-1', 'data')}`,
          `--listen-client-urls=http://127.0.0.1:${member.launch.ports.client}`,
          `--advertise-client-urls=http://127.0.0.1:${member.launch.ports.client}`,
          `--listen-peer-urls=http://127.0.0.1:${member.launch.ports.peer}`,
        ],
        { stdio: 'ignore' },
      );
      const ended = new Promise<string | null>((resolve) =>
        orphan.once('exit', (_code, signal) => resolve(signal)),
      );
      await until('the orphan is healthy', 10_000, async () => {
        const response = await fetch(`http://127.0.0.1:${member.launch.ports.client}/health`);
        return (await response.text()).includes('true');
      });
      await member.start();
      expect(await ended).toBe('SIGKILL');
      expect(await member.status()).toMatchObject({ phase: 'stopped', problem: null });
      expect(await member.order(resume())).toMatchObject({ outcome: 'done' });
      await member.statusWhere('etcd is serving', ({ probe }) => probe !== null);
    });

    test('a new supervisor kills the previous supervisor of the same member', async () => {
      await member.start();
      const before = await member.bootstrap();
      const old = member.ended;
      await member.start();
      expect(await old).toMatchObject({ signal: 'SIGKILL' });
      await member.statusWhere(
        'the new supervisor responds',
        ({ task, phase }) => task === 'etcd-0__2' && phase === 'stopped',
      );
      expect(isAlive(before.etcd?.pid ?? 0)).toBe(false);
    });

    test('a foreign process on a port of the member is reported with its PID, and not killed', async () => {
      const server = createServer();
      await new Promise<void>((resolve) => server.listen(member.launch.ports.client, '127.0.0.1', resolve));
      try {
        await member.start();
        const { problem, phase } = await member.status();
        expect(phase).toBe('idle');
        expect(problem).toContain(`port ${member.launch.ports.client} is held by pid ${process.pid}`);
        await member.order({ kind: 'prepare', args: { token: TOKEN } });
        const start = await member.order({
          ...resume({
            mode: 'bootstrap',
            initialCluster: [{ name: 'etcd-0', peerUrl: `http://127.0.0.1:${member.launch.ports.peer}` }],
          }),
        } as OrderBody);
        expect(start).toMatchObject({ outcome: 'failed', problem: 'etcd-refused', message: problem });
      } finally {
        await new Promise((resolve) => server.close(resolve));
      }
    });

    test('a started member is never prepared again, and stale orders are rejected', async () => {
      await member.start();
      await member.bootstrap();
      const prepare: OrderBody = { kind: 'prepare', args: { token: TOKEN } };
      expect(await member.order(prepare)).toMatchObject({ outcome: 'refused', problem: 'already-started' });
      const higher: OrderBody = { kind: 'prepare', args: { token: 'token-2' } };
      expect(await member.order(higher, { attempt: 2 })).toMatchObject({ problem: 'already-started' });
      expect(await member.order({ kind: 'fence', args: {} }, { generation: 5 })).toMatchObject({
        outcome: 'done',
      });
      expect(await member.order({ kind: 'stop', args: { graceMs: 0 } }, { generation: 4 })).toMatchObject({
        problem: 'stale-generation',
      });
      expect(
        await member.order({ kind: 'stop', args: { graceMs: 0 } }, { generation: 5, task: 'etcd-0__0' }),
      ).toMatchObject({
        problem: 'wrong-task',
      });
      expect(await member.status()).toMatchObject({ phase: 'running', fence: { epoch: 1, generation: 5 } });
      // The fence survives a supervisor restart.
      member.signal('SIGKILL');
      await member.ended;
      await member.start();
      expect(await member.order(resume(), { generation: 4 })).toMatchObject({ problem: 'stale-generation' });
      expect((await member.status()).phase).toBe('stopped');
    });

    test('a successor on the same machine does not stop the old member of its slot', async () => {
      await member.start();
      const before = await member.bootstrap();
      const successor = await createSupervisedMember(binary.path);
      try {
        await successor.start({ launch: { ...OTHER_SEAT, slot: member.launch.slot } });
        await successor.order({ kind: 'prepare', args: { token: TOKEN } });
        expect((await successor.status()).phase).toBe('prepared');
        expect(await member.status()).toMatchObject({
          phase: 'running',
          etcd: { pid: before.etcd?.pid, restarts: 0 },
        });
      } finally {
        await successor.close();
      }
    });

    test('a member that was removed from the cluster is never started again', async () => {
      await member.start();
      const { identity } = await member.bootstrap();
      const founders = [identity?.memberId ?? ''];
      const other = await createSupervisedMember(binary.path);
      try {
        await other.start({ launch: OTHER_SEAT });
        const peerUrl = `http://127.0.0.1:${other.launch.ports.peer}`;
        const added = await until('the learner is added', 20_000, async () => {
          const receipt = await member.order({ kind: 'member-add', args: { peerUrl, voters: founders } });
          return receipt.outcome === 'done' ? receipt : null;
        });
        expect(
          (await member.order({ kind: 'member-add', args: { peerUrl, voters: founders } })).memberId,
        ).toBe(added.memberId);
        const memberId = added.memberId ?? '';
        await other.order({ kind: 'prepare', args: { token: TOKEN } });
        const joined = await other.order({
          ...resume({
            mode: 'join',
            clusterId: identity?.clusterId ?? null,
            memberId,
            initialCluster: [
              { name: 'etcd-0', peerUrl: `http://127.0.0.1:${member.launch.ports.peer}` },
              { name: 'etcd-1', peerUrl },
            ],
          }),
        } as OrderBody);
        expect(joined).toMatchObject({ outcome: 'done' });
        const learner = await other.statusWhere('the learner serves', ({ probe }) => probe !== null, 20_000);
        expect(learner.probe).toMatchObject({ isLearner: true, memberId, confirmedMembers: null });
        await until('the learner is promoted', 20_000, async () => {
          const receipt = await member.order({
            kind: 'member-promote',
            args: { memberId, voters: founders },
          });
          return receipt.outcome === 'done';
        });
        expect(
          await member.order({ kind: 'member-promote', args: { memberId, voters: founders } }),
        ).toMatchObject({
          outcome: 'done',
        });
        await other.statusWhere('the new member is a voter', ({ probe }) => probe?.isLearner === false);
        await until('the new member is removed', 20_000, async () => {
          const receipt = await member.order({
            kind: 'member-remove',
            args: { memberId, voters: [...founders, memberId] },
          });
          return receipt.outcome === 'done';
        });
        // etcd logs the removal. Its exit code is 0, 1 or 2, depending on which part of it notices the shutdown first.
        await other.statusWhere('the removal is reported', ({ phase }) => phase === 'removed');
        expect(await other.order(resume())).toMatchObject({ outcome: 'refused', problem: 'removed' });
        other.signal('SIGTERM');
        await other.ended;
        await other.start({ launch: OTHER_SEAT });
        expect((await other.status()).phase).toBe('removed');
        expect(await other.order(resume())).toMatchObject({ problem: 'removed' });
        expect(
          await member.order({ kind: 'member-remove', args: { memberId, voters: [...founders, memberId] } }),
        ).toMatchObject({
          outcome: 'done',
        });
      } finally {
        await other.close();
      }
    });

    test('a supervisor that cannot start reports the reason with an exit code', async () => {
      expect(await member.startAndFail({ launch: { etcdBinary: '/nowhere/etcd' } })).toMatchObject({
        code: 7,
        stderr: expect.stringContaining('/nowhere/etcd'),
      });
      await writeFile(join(member.sandbox, 'etcd'), '#!/bin/sh\necho "etcd Version: 3.3.27"\n', {
        mode: 0o755,
      });
      expect(await member.startAndFail({ launch: { etcdBinary: './etcd' } })).toMatchObject({
        code: 7,
        stderr: expect.stringContaining('etcd 3.3.27 is not supported'),
      });
      expect(await member.startAndFail({ env: { ETCD_MESOS_LAUNCH: '{' } })).toMatchObject({ code: 2 });
      const server = createServer();
      await new Promise<void>((resolve) =>
        server.listen(member.launch.ports.supervisor, '127.0.0.1', resolve),
      );
      try {
        expect(await member.startAndFail()).toMatchObject({
          code: 4,
          stderr: expect.stringContaining(`pid ${process.pid}`),
        });
      } finally {
        await new Promise((resolve) => server.close(resolve));
      }
    });
  },
);
