import { Client, credentials } from '@grpc/grpc-js';
import type { TestContext } from 'vitest';
import { describeError } from '../../../src/base/errors.ts';
import { putMethod } from '../../real-etcd/kv-client.ts';
import { clock, runUntilStopped, until } from '../../wait.ts';
import { STEP_MS_MAX } from '../proxy-process.ts';

/**
 * Clients that write continuously, each on its own connection. They use gRPC's defaults, so a request is sent again
 * only if it never left the client.
 */
export interface Load {
  readonly failures: readonly string[];
  /** The revisions that each client was given, in order. */
  readonly revisions: readonly (readonly bigint[])[];
  /** Waits until every client has written `count` more times. */
  awaitWrites(count?: number): Promise<void>;
  stop(): Promise<void>;
}

export function startLoad(context: TestContext, url: string, clients = 6, pauseMs = 0): Load {
  const failures: string[] = [];
  const revisions = Array.from({ length: clients }, (): bigint[] => []);
  const write = async (own: bigint[], key: string, signal: AbortSignal): Promise<void> => {
    const options = { 'grpc.use_local_subchannel_pool': 1, 'grpc.enable_http_proxy': 0 };
    const client = new Client(new URL(url).host, credentials.createInsecure(), options);
    while (!signal.aborted) {
      try {
        own.push(await put(client, key));
        if (pauseMs > 0) await clock.sleep(pauseMs, signal);
      } catch (error) {
        failures.push(describeError(error));
        await clock.sleep(100, signal);
      }
    }
    client.close();
  };
  const stop = runUntilStopped(async (signal) => {
    await Promise.all(revisions.map((own, at) => write(own, `load/${at}`, signal)));
  });
  context.onTestFinished(stop);
  return {
    failures,
    revisions,
    stop,
    awaitWrites: async (count = 20) => {
      const wanted = revisions.map(({ length }) => length + count);
      await until(`${count} more writes`, STEP_MS_MAX, () =>
        revisions.every(({ length }, at) => length >= (wanted[at] ?? 0)),
      );
    },
  };
}

function put(client: Client, key: string): Promise<bigint> {
  const { path, encode, decode } = putMethod;
  const deadline = clock.wallMs() + STEP_MS_MAX;
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest(path, encode, decode, { key, value: 'value' }, { deadline }, (error, response) =>
      response === undefined ? reject(error as Error) : resolve(BigInt(response.revision)),
    );
  });
}
