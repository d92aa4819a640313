import { spawn } from 'node:child_process';
import { createServer, type Server } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { ownershipOf } from '../../../src/framework/mesos/labels.ts';
import { memberTaskInfoOf } from '../../../src/framework/tasks/member-task.ts';
import { NAME_WATCH, nameTaskInfoOf } from '../../../src/framework/tasks/name-task.ts';
import { nameTaskIdOf } from '../../../src/protocol/identifiers.ts';
import { until } from '../../wait.ts';
import { CONFIG, seat } from '../fixtures.ts';

const infoOf = (port = 31_001, isTls = false) => {
  const one = seat({ ports: { peer: 31_000, client: port, supervisor: 31_002 } });
  return nameTaskInfoOf({
    user: CONFIG.framework.user,
    owner: ownershipOf(one, { framework: 'etcd', cluster: 'cluster-1', epoch: 1 }),
    seat: one,
    task: nameTaskIdOf('etcd-0', 'one', isTls),
    resources: [{ name: 'cpus', type: 'SCALAR', scalar: { value: 0.01 } }],
  });
};

describe('a name task', () => {
  it('has not changed', async () => {
    const json = JSON.stringify(infoOf(), null, 2);
    await expect(`${json}\n`).toMatchFileSnapshot('../../data/golden/task-of-a-name.json');
  });

  it('of a closed member has the name that etcd’s clients take for TLS, and the same VIP', () => {
    expect(infoOf(31_001, true).discovery).toEqual({ ...infoOf().discovery, name: 'etcd-client-ssl' });
  });

  it('announces the client port and the VIP, and the member’s task does not', () => {
    const member = memberTaskInfoOf({
      user: CONFIG.framework.user,
      artifact: CONFIG.artifact,
      owner: ownershipOf(seat(), { framework: 'etcd', cluster: 'cluster-1', epoch: 1 }),
      seat: seat(),
      schedulerKey: 'a2V5',
      killGraceMs: 10_000,
      resources: [],
    });
    expect(
      member.discovery?.ports?.ports.filter(({ protocol }) => protocol === 'tcp').map(({ number }) => number),
    ).toEqual([31_000]);
    expect(JSON.stringify(member)).not.toContain('VIP');
    expect(infoOf().discovery?.ports?.ports).toMatchObject([
      { number: 31_001, name: 'client', protocol: 'tcp', labels: { labels: [{ value: 'client:2379' }] } },
    ]);
  });
});

/** Runs the real command with a shorter poll interval. */
describe('the command of a name task', () => {
  const servers: Server[] = [];
  afterEach(() => {
    for (const server of servers.splice(0)) server.close();
  });
  const listen = async (host: string): Promise<{ server: Server; port: number }> => {
    const server = createServer();
    servers.push(server);
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject).listen(0, host, resolve);
    });
    const address = server.address();
    if (address === null || typeof address === 'string') throw new Error('no port');
    return { server, port: address.port };
  };
  const run = (port: number) => {
    const command = infoOf(port).command?.value?.replace('sleep 5', 'sleep 0.1') ?? '';
    // With -x the shell prints each command, so the checks can be counted.
    const shell = spawn('/bin/sh', ['-xc', command], { stdio: ['ignore', 'ignore', 'pipe'] });
    let said = '';
    shell.stderr.on('data', (chunk: Buffer) => {
      said += chunk.toString();
    });
    const ended = new Promise<void>((resolve) => shell.once('exit', () => resolve()));
    return { shell, ended, looks: () => said.split('+ grep').length - 1 };
  };

  it.each(['127.0.0.1', '0.0.0.0'])('runs as long as a process listens on %s', async (host) => {
    const { server, port } = await listen(host);
    const { shell, ended, looks } = run(port);
    await until('more checks than a closed port gets', 10_000, () => looks() > NAME_WATCH.failuresMax + 2);
    expect(shell.exitCode).toBeNull();
    server.close();
    await ended;
    expect(shell.exitCode).toBe(1);
  });

  it('ends immediately on SIGTERM', async () => {
    const { port } = await listen('127.0.0.1');
    const { shell, ended } = run(port);
    shell.kill('SIGTERM');
    await ended;
    expect(shell.signalCode).toBe('SIGTERM');
  });
});
