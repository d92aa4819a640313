import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { createEtcdClient } from '../src/etcd/client.ts';
import type { ClientIdentity, EtcdEndpoint } from '../src/etcd/port.ts';
import { createKeyPair } from '../src/protocol/api/tls.ts';
import { PEER_NAME } from '../src/protocol/tls/authority.ts';
import { never } from '../test/backup/sample-log.ts';
import { createTestAuthority } from '../test/tls/test-authority.ts';
import { clock } from '../test/wait.ts';
import { benchBinary, etcdctlProgram, snapshotRestoreProgram } from './bench-etcd.ts';
import { scratchDirectory } from './leftovers.ts';
import {
  clientUrl,
  createManualMembers,
  kill,
  type ManualMember,
  type ManualMembers,
} from './manual-members.ts';
import type { Shape } from './our-cluster.ts';
import { signalAll } from './signals.ts';
import { Containers } from './size/containers.ts';
import { untilHealthy, untilWritten } from './timed-cluster.ts';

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
  const authority = await createTestAuthority();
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
  readonly urls: readonly string[];
  readonly client: Client;
  /** The file of {@link saveSnapshot}. */
  readonly saved: string;
  readonly #manual: ManualMembers;
  readonly #host: Shape['host'];

  constructor(manual: ManualMembers, { host, cgroups }: PlainShape, client: Client) {
    this.containers = new Containers(cgroups);
    this.members = manual.members;
    this.urls = manual.members.map(clientUrl);
    this.client = client;
    this.saved = join(host?.directory ?? manual.directory, 'saved.db');
    this.#manual = manual;
    this.#host = host;
  }

  /** Writes all data directories in parallel. */
  async restore(snapshot: string): Promise<void> {
    const all = this.members.map(async (member) => {
      const restoring = this.#manual.restore(member, snapshotRestoreProgram(), snapshot);
      // The page cache belongs to the container that has written the file.
      this.containers.enter(member.name, restoring.child.pid ?? Number.NaN);
      await restoring;
    });
    await Promise.all(all);
  }

  /** Resolves when all members serve, and a write is acknowledged. */
  async start(): Promise<void> {
    await Promise.all(this.members.map((member) => this.#startMember(member)));
    await untilWritten(this.#endpointAt(this.urls[0]));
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
    await this.#startMember(member);
  }

  /** Runs `work` with the members thawed, and freezes them afterwards. */
  async awake(work: () => Promise<void>): Promise<void> {
    const pids = (): readonly number[] => this.members.flatMap((member) => member.process?.pid ?? []);
    signalAll('SIGCONT', pids());
    await work();
    signalAll('SIGSTOP', pids());
  }

  #endpointAt(url = ''): EtcdEndpoint {
    return { url, identity: () => this.client.identity };
  }

  async #startMember(member: ManualMember): Promise<void> {
    this.#manual.start(member, 'restored');
    this.containers.enter(member.name, member.process?.pid ?? Number.NaN);
    await untilHealthy(this.#endpointAt(clientUrl(member)));
  }

  async #job(program: string, args: readonly string[]): Promise<void> {
    const running = promisify(execFile)(program, args);
    this.#host?.enter(running.child.pid ?? Number.NaN);
    await running;
  }

  async #followers(): Promise<readonly ManualMember[]> {
    const client = createEtcdClient(this.#endpointAt(this.urls[0]), clock);
    try {
      const { leaderId } = await client.status(never);
      const leader = (await client.members(never)).find(({ id }) => id === leaderId);
      return this.members.filter(({ name }) => name !== leader?.name);
    } finally {
      client.close();
    }
  }
}
