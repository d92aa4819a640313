import { withDeadline } from '../../base/deadline.ts';
import { hasCode } from '../../base/errors.ts';
import { withTls } from '../../base/http-address.ts';
import type { Clock } from '../../base/ports.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { readTrust } from '../../runtime/http/api-trust.ts';
import { createHttpTransport } from '../../runtime/http/http-transport.ts';
import {
  createSchedulerClient,
  SchedulerClientError,
  type SchedulerRoute,
} from '../../runtime/http/scheduler-client.ts';
import { programWords } from '../../runtime/machine/installation.ts';
import type { Setup } from '../setup/setup.ts';
import type { Platform, Sighting } from './platform.ts';

const TRUST_MS_MAX = 10_000;

/** A scheduler that this machine reaches without a router. */
export interface DirectScheduler extends Pick<Platform, 'accepts' | 'command'> {
  /** Tries the addresses in turn. It sends no token, because the scheduler may not have the directory's yet. */
  ask(urls: readonly string[]): Promise<Sighting>;
}

export function directScheduler({ directory, options }: Setup, clock: Clock): DirectScheduler {
  let base = '';
  return {
    async ask(urls) {
      const causes: string[] = [];
      for (const url of urls) {
        base = url.replace(/^https:/, 'http:');
        try {
          const view = await createSchedulerClient(base).view();
          if (view.framework.name === options.frameworkName)
            return { state: 'answers', view, tasks: new Map(), notes: [] };
          causes.push(`${base} is the scheduler of ${view.framework.name}`);
        } catch (error) {
          if (!(error instanceof SchedulerClientError)) throw error;
          causes.push(error.message);
        }
      }
      return { state: 'silent', why: causes.join('; ') };
    },
    accepts: (token) => acceptsAt({ base }, token, clock),
    command: (...words) => ({
      run: [
        ...programWords(),
        ...words,
        '--config',
        directory,
        '--scheduler',
        options.tls === 'required' ? withTls(base) : base,
      ],
      typed: lineOf(['etcd-mesos', ...words, '--config', directory]),
    }),
  };
}

/** Returns `null` if the server gives neither answer. The token is not sent, so another cluster does not learn it. */
export async function acceptsAt(
  route: Pick<SchedulerRoute, 'base'> & Partial<SchedulerRoute>,
  token: string,
  clock: Clock,
): Promise<boolean | null> {
  const http = createHttpTransport(route.tls ?? { isInsecure: true });
  const request: typeof http.request = (plain) =>
    http.request({ ...plain, headers: { ...route.headers?.(null), ...plain.headers } });
  try {
    await withDeadline(clock, TRUST_MS_MAX, new AbortController().signal, (signal) =>
      readTrust({ request }, route.base, token, signal),
    );
    return true;
  } catch (error) {
    return hasCode(error, 'wrong-token') ? false : null;
  } finally {
    await http.close();
  }
}
