import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { createEtcdClient } from '../src/etcd/client.ts';
import type { ClientIdentity } from '../src/etcd/port.ts';
import { createKeyPair } from '../src/protocol/api/tls.ts';
import { PEER_NAME } from '../src/protocol/tls/authority.ts';
import { never } from '../test/backup/sample-log.ts';
import { createTestAuthority } from '../test/tls/test-authority.ts';
import { clock } from '../test/wait.ts';
import { benchBinary, etcdctlProgram, snapshotRestoreProgram } from './bench-etcd.ts';
import { copyFile } from './copy-file.ts';
import { hostAddresses } from './hosts.ts';
import { scratchDirectory } from './leftovers.ts';
import {
  clientUrl,
  createManualMembers,
  endpointOf,
  kill,
  type ManualMember,
  type ManualMembers,
} from './manual-members.ts';
import type { Shape } from './our-cluster.ts';
import { signalAll } from './signals.ts';
import { Containers } from './size/containers.ts';
import { type Serving, untilHealthy, untilServing } from './timed-cluster.ts';

type PlainShape = Pick<Shape, 'members' | 'quotaMib' | 'host' | 'cgroups'>;

interface Client {
  readonly identity: ClientIdentity;
  readonly caFile: string;
  /** Holds the key and its certificate. */
  readonly identityFile: string;
}

/** The members have no data yet, and do not run. */
export async function withPlainCluster<T>(
  shape: PlainShape,
  use: (cluster: PlainCluster) => Promise<T>,
): Promise<T> {
  const authority = await createTestAuthority('', hostAddresses());
  const { key, publicKey } = createKeyPair();
  const { certificates, revocationList } = (await authority.order(publicKey, 'closed')).args;
  const identity = await authority.client('kubernetes');
  const directory = scratchDirectory(tmpdir());
  const write = (name: string, content: string | Buffer): string => {
    writeFileSync(join(directory, name), content, { mode: 0o600 });
    return join(directory, name);
  };
  const files = {
    key: write('member.key', key),
    server: write('server.pem', certificates?.server ?? ''),
    peer: write('peer.pem', certificates?.peer ?? ''),
    client: write('client.pem', `${identity.key}\n${identity.cert}`),
    ca: write('ca.pem', identity.ca),
    revocationList: write('revoked.crl', Buffer.from(revocationList ?? '', 'base64')),
  };
  const manual = await createManualMembers(benchBinary().path, {
    tls: { files, peerName: PEER_NAME },
    identity,
    // As under a supervisor after a recovery. The check makes restored members wait for each other.
    unchecked: true,
    quotaBytes: shape.quotaMib * 1024 ** 2,
  });
  try {
    while (manual.members.length < shape.members) manual.members.push(await manual.createMember());
    return await use(
      new PlainCluster(manual, shape, { identity, caFile: files.ca, identityFile: files.client }),
    );
  } finally {
    await manual.close();
  }
}

/** Members with TLS, run by etcd's own tools. */
export class PlainCluster {
  readonly containers: Containers;
  readonly members: readonly ManualMember[];
  readonly client: Client;
  /** The file of {@link saveSnapshot}. */
  readonly saved: string;
  readonly #manual: ManualMembers;
  readonly #host: Shape['host'];

  constructor(manual: ManualMembers, { host, cgroups }: PlainShape, client: Client) {
    this.containers = new Containers(cgroups);
    this.members = manual.members;
    this.client = client;
    this.saved = join(host?.directory ?? manual.directory, 'saved.db');
    this.#manual = manual;
    this.#host = host;
  }

  get urls(): readonly string[] {
    return this.members.map(clientUrl);
  }

  /** Writes all data directories in parallel. */
  async restore(snapshot: string): Promise<void> {
    await Promise.all(this.members.map((member) => this.#restoreMember(member, snapshot)));
  }

  /** Only the first member's host has the snapshot. Each member is restored as soon as its host has the file. */
  async copyAndRestore(snapshot: string): Promise<void> {
    const all = this.members.map(async (member) => {
      if (member === this.#first) return await this.#restoreMember(member, snapshot);

      const path = `${member.directory}.db`;
      await copyFile({ host: this.#first.host, path: snapshot }, { host: member.host, path });
      await this.#restoreMember(member, path);
    });
    await Promise.all(all);
  }

  /** Resolves when each member has acknowledged a write. */
  async start(): Promise<Serving> {
    for (const member of this.members) this.#startMember(member);
    return await untilServing(this.members.map(endpointOf));
  }

  /** Kills all members but the first, and deletes their data. */
  async loseMajority(): Promise<void> {
    for (const member of this.#manual.members.splice(1)) {
      await kill(member);
      for (const path of [member.directory, `${member.directory}.db`])
        await rm(path, { recursive: true, force: true });
    }
  }

  /** Restarts the survivor as the only member, and waits for a write. */
  async forceNewCluster(): Promise<void> {
    await kill(this.#first);
    this.#startMember(this.#first, '--force-new-cluster');
    await untilServing([endpointOf(this.#first)]);
  }

  /** Adds a learner, and promotes it as soon as it has caught up. */
  async grow(): Promise<void> {
    await this.#manual.grow();
  }

  async saveSnapshot(): Promise<void> {
    await this.etcdctl('snapshot', 'save', this.saved);
  }

  /** Restores the saved snapshot with etcdutl, and deletes the result. */
  async testSnapshot(): Promise<void> {
    const tested = join(dirname(this.saved), 'tested');
    await this.#job(snapshotRestoreProgram(), ['snapshot', 'restore', this.saved, `--data-dir=${tested}`]);
    await rm(tested, { recursive: true });
  }

  /** Asks the first follower, if there is one. */
  async etcdctl(...args: readonly string[]): Promise<void> {
    const url = (await this.#followers()).map(clientUrl)[0] ?? this.urls[0];
    const { caFile, identityFile } = this.client;
    const flags = [
      `--endpoints=${url}`,
      `--cacert=${caFile}`,
      `--cert=${identityFile}`,
      `--key=${identityFile}`,
    ];
    await this.#job(etcdctlProgram(), [...flags, ...args]);
  }

  /** Kills the last follower, starts it again, and waits until it serves. */
  async killFollower(): Promise<void> {
    const member = (await this.#followers()).at(-1);
    if (member === undefined) throw new Error('there is no follower');
    await kill(member);
    this.#startMember(member);
    await untilHealthy(endpointOf(member));
  }

  /** Runs `work` with the members thawed, and freezes them afterwards. */
  async awake(work: () => Promise<unknown>): Promise<void> {
    const pids = (): readonly number[] => this.members.flatMap((member) => member.process?.pid ?? []);
    signalAll('SIGCONT', pids());
    await work();
    signalAll('SIGSTOP', pids());
  }

  get #first(): ManualMember {
    return this.members[0] as ManualMember;
  }

  async #restoreMember(member: ManualMember, snapshot: string): Promise<void> {
    const restoring = this.#manual.restore(member, snapshotRestoreProgram(), snapshot);
    // The page cache belongs to the container that has written the file.
    this.containers.enter(member.name, restoring.child.pid ?? Number.NaN);
    await restoring;
  }

  #startMember(member: ManualMember, ...flags: readonly string[]): void {
    this.#manual.start(member, 'new', ...flags);
    this.containers.enter(member.name, member.process?.pid ?? Number.NaN);
  }

  async #job(program: string, args: readonly string[]): Promise<void> {
    const running = promisify(execFile)(program, args);
    this.#host?.enter(running.child.pid ?? Number.NaN);
    await running;
  }

  async #followers(): Promise<readonly ManualMember[]> {
    const client = createEtcdClient(endpointOf(this.#first), clock);
    try {
      const { leaderId } = await client.status(never);
      const leader = (await client.members(never)).find(({ id }) => id === leaderId);
      return this.members.filter(({ name }) => name !== leader?.name);
    } finally {
      client.close();
    }
  }
}
