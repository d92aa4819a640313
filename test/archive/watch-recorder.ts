import { Client, credentials, Metadata } from '@grpc/grpc-js';
import type { RevisionEvents } from '../../src/backup/format/events.ts';
import { readEvent } from '../../src/backup/format/events.ts';
import { bytesOf, decodeFields, encodeFields, uint64Of } from '../../src/etcd/protobuf.ts';
import { until } from '../wait.ts';

/** A minimal, uninterrupted watch on all keys. Tests compare the archive with the events that it records. */
export interface WatchRecorder {
  /** The revisions received so far. Only the last one may be incomplete. */
  revisions(): readonly RevisionEvents[];
  /** Waits until the watch has reported this revision. A compaction before that would cancel the watch. */
  reach(revision: bigint): Promise<void>;
  close(): void;
}

const EVERY_KEY = Buffer.of(0);

export function recordWatch(url: string, startRevision: bigint): WatchRecorder {
  const client = new Client(new URL(url).host, credentials.createInsecure(), {
    'grpc.max_receive_message_length': -1,
  });
  const stream = client.makeBidiStreamRequest(
    '/etcdserverpb.Watch/Watch',
    (request: Buffer) => request,
    (bytes: Buffer) => bytes,
    new Metadata(),
    {},
  );
  const byRevision = new Map<bigint, Uint8Array[]>();
  let lastRevision = startRevision - 1n;
  stream.on('data', (bytes: Buffer) => {
    for (const event of bytesOf(decodeFields(bytes), 11)) {
      const { modRevision } = readEvent(event);
      const known = byRevision.get(modRevision);
      if (known === undefined) byRevision.set(modRevision, [event]);
      else known.push(event);
      lastRevision = modRevision;
    }
    if (uint64Of(decodeFields(bytes), 4) !== 0n) stream.emit('error', new Error('the watch was cancelled'));
  });
  let failure: Error | null = null;
  stream.on('error', (error: Error) => {
    failure ??= error;
  });
  const create = encodeFields([
    [1, EVERY_KEY],
    [2, EVERY_KEY],
    [3, startRevision],
  ]);
  stream.write(encodeFields([[1, create]]));
  return {
    revisions: () => {
      if (failure !== null) throw failure;
      return [...byRevision].map(([revision, events]) => ({ revision, events }));
    },
    reach: async (revision) => {
      await until(
        `the watch has reported revision ${revision}`,
        30_000,
        () => failure ?? lastRevision >= revision,
      );
      if (failure !== null) throw failure;
    },
    close: () => {
      stream.cancel();
      client.close();
    },
  };
}
