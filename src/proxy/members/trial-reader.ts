import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import { withTls } from '../../base/http-address.ts';
import type { Logger } from '../../base/ports.ts';
import { covers, type Right } from '../../base/rights.ts';
import type { EndpointView } from '../../protocol/api/endpoint-view.ts';
import type { TrialRead } from '../../protocol/api/proxy-report.ts';
import type { CertificateKeeper } from '../certificate/certificate-keeper.ts';
import { ProxyError } from '../proxy-error.ts';
import type { AskPorts } from './member-report.ts';
import type { OldMembers } from './old-members.ts';

/* Reads from the cluster of a rehearsal as this proxy's clients will after the move (rule M8). No client is sent there. */

export interface TrialPorts extends Pick<AskPorts, 'clock' | 'openEtcd'> {
  readonly log: Logger;
  readonly keeper: Pick<CertificateKeeper, 'accessTo' | 'status'> | null;
  readonly old?: OldMembers | undefined;
  readonly view: () => EndpointView | null;
}

export interface TrialReader {
  run(signal: AbortSignal): Promise<void>;
  /** The latest trial in which every member has answered. */
  latest(): TrialRead | null;
}

const EVERY_MS = 500;
const READ_MS_MAX = 8_000;

export function createTrialReader(ports: TrialPorts): TrialReader {
  const { clock, log } = ports;
  let latest: TrialRead | null = null;
  let logged = '';
  const noteFailure = (error: unknown): null => {
    const problem = describeError(error);
    if (problem !== logged) log.info('the read for a rehearsal has not passed yet', { problem });
    logged = problem;
    return null;
  };
  return {
    latest: () => latest,
    run: async (signal) => {
      while (!signal.aborted) {
        const view = ports.view();
        const trial = view?.old?.trial;
        if (view !== null && trial !== undefined && trial.id !== latest?.id) {
          const urls = view.members.map(({ client }) => client);
          latest = await withDeadline(clock, READ_MS_MAX, signal, async (within) => ({
            id: trial.id,
            ...(await readAll(ports, urls, trial.hasUsers, within)),
          })).catch(noteFailure);
        }
        await clock.sleep(EVERY_MS, signal);
      }
    },
  };
}

async function readAll(
  ports: TrialPorts,
  urls: readonly string[],
  hasUsers: boolean,
  signal: AbortSignal,
): Promise<Omit<TrialRead, 'id'>> {
  const { keeper, old } = ports;
  const access = keeper?.accessTo(urls.some((url) => url.startsWith('https:')));
  if (access?.kind === 'none') throw new ProxyError('no-certificate', access.why);
  const isSecure = access?.kind === 'tls';
  const user = isSecure ? (keeper?.status().tls.certificate?.name ?? null) : null;
  const [rights = []] = await Promise.all(
    urls.map((url) => readAs(ports, isSecure ? withTls(url) : url, hasUsers ? user : null, signal)),
  );
  // A client with a password keeps its user. The others act under the name in the proxy's certificate.
  const secure = old?.urls.filter((url) => url.startsWith('https:')) ?? [];
  if (!hasUsers || old?.user == null || secure.length === 0) return { user, keepsRights: true };
  const before = await Promise.any(secure.map((url) => readAs(old, url, old.user, signal))).catch(
    ({ errors }: AggregateError) => {
      throw new Error(`the old cluster at --move-from does not tell the rights of ${old.user}`, {
        cause: errors[0],
      });
    },
  );
  return { user, keepsRights: covers(rights, before) };
}

/** Does a linearizable read, and returns the user's rights. */
async function readAs(
  { openEtcd }: Pick<AskPorts, 'openEtcd'>,
  url: string,
  user: string | null,
  signal: AbortSignal,
): Promise<readonly Right[]> {
  const etcd = await openEtcd(url);
  try {
    await etcd.confirmQuorum(signal);
    return user === null ? [] : await etcd.rightsOf(user, signal);
  } finally {
    etcd.close();
  }
}
