import { BUILD } from '../../base/build.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { createEtcdClient } from '../../etcd/client.ts';
import { isAccessDenied } from '../../mesos/errors.ts';
import { adviceForLockout, describeLockout, type ProxyStatus } from '../../protocol/api/proxy-status.ts';
import { readStanding, type Standing } from '../../proxy/members/user-check.ts';
import { readSecret } from '../../runtime/machine/secret-file.ts';
import { clientAddressesOf } from '../../runtime/proxy/client-addresses.ts';
import { listenUrlOf } from '../../runtime/proxy/client-listeners.ts';
import type { ProxyRoleOptions } from '../../runtime/proxy/proxy-role.ts';
import { openSources } from '../../runtime/proxy/proxy-sources.ts';
import { readProxyStatus } from '../../runtime/proxy/read-proxy-status.ts';
import { SILENT } from '../check/check-master.ts';
import { SetupError } from '../setup/setup.ts';
import { acceptsAt } from './direct-scheduler.ts';
import { portsOf } from './systemd-host.ts';
import type { Waiter } from './waiting.ts';

const REQUEST_MS_MAX = 5_000;

/** What a proxy would meet on its way to the scheduler. */
export interface Way {
  /** Why the master does not tell this proxy where the scheduler is, although it answers. */
  readonly refusal: { readonly isLogin: boolean; readonly message: string } | null;
  /** `null` if no scheduler has answered. */
  readonly acceptsToken: boolean | null;
  /** The addresses at which the proxy would ask for its view. */
  readonly schedulers: readonly string[];
}

/** Rejects if one of the proxy's files is unusable. */
export async function tryWay(options: ProxyRoleOptions, waiter: Waiter): Promise<Way> {
  const token = options.tokenFile && (await readSecret('--proxy-token-file', options.tokenFile, 'header'));
  const sources = await openSources(options, waiter.clock, SILENT);
  const urls = [...options.schedulers];
  let refusal: Way['refusal'] = null;
  try {
    const { master } = sources;
    if (master !== null) {
      const found = withDeadline(waiter.clock, REQUEST_MS_MAX, new AbortController().signal, (signal) =>
        master.findScheduler(signal),
      );
      urls.push(await waiter.wait('for the Mesos master', found));
    }
  } catch (error) {
    // The running proxy reports a master that is away.
    const isLogin = isAccessDenied(error) || hasCode(error, 'refused-login');
    if (isLogin || hasCode(error, 'not-found')) refusal = { isLogin, message: describeError(error) };
  } finally {
    await sources.close();
  }
  const asked = token === null ? [] : urls.map((base) => acceptsAt({ base }, token, waiter.clock));
  const answers = await waiter.wait('for a scheduler to confirm the proxy’s token', Promise.all(asked));
  return {
    refusal,
    schedulers: urls,
    acceptsToken: answers.includes(true) || (answers.includes(false) ? false : null),
  };
}

/** Asks the service's own process, because another proxy may have the usual port. */
export async function statusOf(service: string, waiter: Waiter): Promise<ProxyStatus | null> {
  const urls = await portsOf(service);
  // Its other ports are those of the clients.
  const status = Promise.any((urls ?? []).map(readProxyStatus));
  return await waiter.wait(`for the status of ${service}`, status).catch(() => null);
}

/** Passes a read on to etcd. Returns why that has failed, or `null`. Rejects if etcd refuses the proxy's user. */
export async function readThrough(
  service: string,
  options: ProxyRoleOptions,
  waiter: Waiter,
): Promise<string | null> {
  if ((await portsOf(service))?.length === 0) return 'it does not listen yet';
  const status = await statusOf(service, waiter);
  const url = (status?.listen ?? clientAddressesOf(options).map(listenUrlOf)).find(
    (one) => !one.startsWith('https:'),
  );
  // At an https address a client needs a certificate of its own, so the proxy's own reads have to do.
  if (url === undefined) return status?.ready === true ? null : 'it has no usable member';

  const user = status?.lockedOut ?? lentUserOf(status);
  const client = createEtcdClient({ url }, waiter.clock);
  const never = new AbortController().signal;
  let standing: Standing | null;
  try {
    standing = await withDeadline(waiter.clock, REQUEST_MS_MAX, never, async (signal) => {
      await client.confirmQuorum(signal);
      // The proxy may not have asked yet, or may still run a release that never does.
      return user === undefined ? null : await readStanding(client, { user }, signal);
    });
  } catch (error) {
    return hasCode(error, 'deadline-passed', 'aborted')
      ? `a read got no answer within ${REQUEST_MS_MAX / 1000} s`
      : describeError(error);
  } finally {
    client.close();
  }
  if (standing?.isLockedOut !== true) return null;

  throw new SetupError('not-serving', `${service} runs, but ${describeLockout(standing.user)}`, {
    hint: [...adviceForLockout(standing.user), 'Then repeat your command.'].join('\n'),
  });
}

/** Before a move's cut-over, clients act under the name in the old cluster's certificate, which only the proxy knows. */
function lentUserOf(status: ProxyStatus | null): string | undefined {
  return status?.following?.epoch === 0 ? undefined : status?.tls?.certificate?.name;
}

export async function releaseNotesOf(service: string, waiter: Waiter): Promise<readonly string[]> {
  const status = await statusOf(service, waiter);
  if (status === null || status.build === BUILD) return [];
  return [
    `${service} still runs ${status.build ?? 'an older release'}, and not ${BUILD}. ` +
      `A restart makes its clients reconnect. When that suits you, run: systemctl restart ${service}`,
  ];
}
