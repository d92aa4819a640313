import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createKeyPair } from '../../src/protocol/api/tls.ts';
import { PEER_NAME } from '../../src/protocol/tls/authority.ts';
import { createTestAuthority } from '../../test/tls/test-authority.ts';
import { freePorts } from '../../test/wait.ts';
import { clientUrl, createManualMembers } from '../manual-members.ts';
import { stop } from '../scheduler-process.ts';
import { untilHealthy, untilListening } from '../timed-cluster.ts';
import { Containers } from './containers.ts';
import type { Data, Load } from './load.ts';

/** Members with TLS, run by etcd's own tools. */
export interface PlainCluster {
  readonly containers: Containers;
  /** Restores the data's snapshot, and waits until the members serve. */
  readonly restore: () => Promise<void>;
  readonly saveSnapshot: () => Promise<unknown>;
  /** The load goes through `etcd gateway`. */
  startLoad(): Promise<Load>;
}

export async function withPlainCluster<T>(
  data: Data,
  shape: { readonly members: number; readonly quotaMib: number },
  use: (cluster: PlainCluster) => Promise<T>,
): Promise<T> {
  const [authority, { key, publicKey }] = [await createTestAuthority(), createKeyPair()];
  const { certificates, revocationList } = (await authority.order(publicKey, 'closed')).args;
  const identity = await authority.client('kubernetes');
  const write = async (name: string, content: string | Buffer): Promise<string> => {
    await writeFile(join(data.directory, name), content);
    return join(data.directory, name);
  };
  const files = {
    server: await write('server.pem', `${key}\n${certificates?.server}`),
    peer: await write('peer.pem', `${key}\n${certificates?.peer}`),
    client: await write('client.pem', `${identity.key}\n${identity.cert}`),
    ca: await write('ca.pem', identity.ca),
    revocationList: await write('revoked.crl', Buffer.from(revocationList ?? '', 'base64')),
  };
  const manual = await createManualMembers('etcd', {
    tls: { files, peerName: PEER_NAME },
    quotaBytes: shape.quotaMib * 1024 ** 2,
  });
  while (manual.members.length < shape.members) manual.members.push(await manual.createMember());
  const [containers, urls] = [new Containers(), manual.members.map(clientUrl)];
  const started: { gateway?: ChildProcess; load?: Load } = {};
  const restore = async (): Promise<void> => {
    const all = manual.members.map(async (member) => {
      // The page cache belongs to the container that has written the file.
      const restoring = manual.restore(member, 'etcdutl', data.snapshot);
      containers.enter(member.name, restoring.child.pid ?? Number.NaN);
      await restoring;
      manual.start(member, 'restored');
      containers.enter(member.name, member.process?.pid ?? Number.NaN);
      await untilHealthy({ url: clientUrl(member), identity: () => identity });
    });
    await Promise.all(all);
  };
  const saveSnapshot = (): Promise<unknown> =>
    promisify(execFile)('etcdctl', [
      `--endpoints=${urls[0]}`,
      `--cacert=${files.ca}`,
      `--cert=${files.client}`,
      `--key=${files.client}`,
      'snapshot',
      'save',
      join(manual.directory, 'saved.db'),
    ]);
  const startLoad = async (): Promise<Load> => {
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    started.gateway = spawn(
      'etcd',
      ['gateway', 'start', `--endpoints=${urls.join()}`, `--listen-addr=${address}`],
      { stdio: 'ignore' },
    );
    containers.enter('proxy', started.gateway.pid ?? Number.NaN);
    await untilListening(`https://${address}`);
    started.load = await data.startLoad(
      `-endpoint=https://${address}`,
      `-identity=${files.client}`,
      `-ca=${files.ca}`,
    );
    return started.load;
  };
  try {
    return await use({ containers, restore, saveSnapshot, startLoad });
  } finally {
    await Promise.all([started.load?.stop(), stop(started.gateway ?? null), manual.close()]);
    await containers.remove();
  }
}
