import { PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';

const REQUEST_MS_MAX = 20_000;
const encode = (text: string | Buffer): string => Buffer.from(text).toString('base64');

/** The fields that are read from any of etcd's JSON responses. */
interface Answer {
  readonly header: { readonly revision: string };
  readonly kvs?: readonly { readonly lease?: string }[];
  readonly ID: string;
  readonly TTL?: string;
}

export type Keys = ReturnType<typeof keysAt>;

/** The test's own access to the data. It repeats each request until it succeeds. */
export function keysAt(url: string) {
  const ask = (path: string, request: object): Promise<Answer> =>
    until(path, PHASE_MS_MAX, async () => {
      const signal = AbortSignal.timeout(REQUEST_MS_MAX);
      const response = await fetch(`${url}/v3/${path}`, {
        method: 'POST',
        body: JSON.stringify(request),
        signal,
      });
      if (!response.ok) throw new Error(await response.text());
      return (await response.json()) as Answer;
    });
  /** Returns the revision. */
  const put = async (key: string, value: string | Buffer = ''): Promise<string> =>
    (await ask('kv/put', { key: encode(key), value: encode(value) })).header.revision;
  return {
    put,
    remove: (key: string) => ask('kv/deleterange', { key: encode(key) }),
    /** Afterwards, no watch that has been quiet can resume. */
    async compact(): Promise<void> {
      await put('compacted');
      await ask('kv/compaction', { revision: await put('compacted') });
    },
    grant: async (seconds: number): Promise<string> => (await ask('lease/grant', { TTL: seconds })).ID,
    secondsLeft: async (lease: string): Promise<number> =>
      Number((await ask('lease/timetolive', { ID: lease })).TTL ?? 0),
    async leaseBelow(prefix: string): Promise<string | undefined> {
      const { kvs = [] } = await ask('kv/range', { key: encode(prefix), range_end: encode(`${prefix}~`) });
      return kvs.find(({ lease }) => lease !== undefined)?.lease;
    },
  };
}
