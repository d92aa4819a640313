import { stat } from 'node:fs/promises';
import path from 'node:path';
import type { PlaceAccess } from '../../archiving/archive-access.ts';
import { LIFE_KEY, RAFT_KEY } from '../../backup/format/object-keys.ts';
import { ArchiveStoreError } from '../../backup/store/store-port.ts';
import { readBody } from '../../base/body.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, HttpTransport } from '../../base/ports.ts';
import { isPath } from '../../protocol/stores/store-kinds.ts';
import type { ExternalEtcd } from '../http/external-etcd.ts';
import { sharedRead } from '../machine/shared-read.ts';

/* A follower whose clock has jumped ahead must not prune young backups, so it asks other clocks first (rule H2). */

type ReadClock = (signal: AbortSignal) => Promise<number>;
type Place = Pick<PlaceAccess, 'location' | 'open'>;

const READ_MS_MAX = 5_000;
const VERSION_BYTES_MAX = 4096;

/** Returns a function that reads the earliest time that etcd or the store shows. */
export function createOtherClocks(
  { urls, http }: Pick<ExternalEtcd, 'urls' | 'http'>,
  place: Place,
  clock: Clock,
): ReadClock {
  const clocks = [...urls.map((url) => etcdClock(http, url)), storeClock(place, clock)];

  return async (signal) => {
    const results = await Promise.allSettled(
      clocks.map((read) => withDeadline(clock, READ_MS_MAX, signal, read)),
    );

    const times: number[] = [];
    const problems: string[] = [];
    for (const result of results) {
      if (result.status === 'fulfilled') times.push(result.value);
      else problems.push(describeError(result.reason));
    }
    if (times.length > 0) return Math.min(...times);

    const message = `neither etcd nor the store confirms the time, so no backup counts as old: ${problems.join('; ')}`;
    throw new ArchiveStoreError('unavailable', message);
  };
}

/** It fails with K3s, which serves no HTTP on the client port. */
function etcdClock(http: HttpTransport, url: string): ReadClock {
  return async (signal) => {
    const { headers, body } = await http.request({
      method: 'GET',
      url: `${url}/version`,
      headers: {},
      signal,
    });
    await readBody(body, VERSION_BYTES_MAX);

    const atMs = Date.parse(headers['date'] ?? '');
    if (Number.isNaN(atMs)) throw new Error(`${url} sends no date`);
    return atMs;
  };
}

/** A new archive has a Raft position before its first sign of life. An old time only delays a pruning. */
function storeClock(place: Place, clock: Clock): ReadClock {
  const readSign = objectClock(place, LIFE_KEY, clock);
  const readPosition = objectClock(place, RAFT_KEY, clock);
  return (signal) => readSign(signal).catch(() => readPosition(signal));
}

function objectClock(place: Place, key: string, clock: Clock): ReadClock {
  const { location } = place;
  if (isPath(location))
    return sharedRead(clock, async () => Math.floor((await stat(path.join(location, key))).mtimeMs));

  return async (signal) => {
    const store = await place.open(signal);
    // The listing includes the keys to which the document has moved.
    const objects = await Array.fromAsync(store.list(key, { signal }));
    const times = objects.flatMap(({ storedAtMs }) => storedAtMs ?? []);
    if (times.length === 0) throw new Error(`${location} shows no time for ${key}`);

    return Math.max(...times);
  };
}
