import { existsSync } from 'node:fs';
import { MINUTE_MS } from '../../base/duration.ts';
import { lineOf } from '../../base/shell-quote.ts';
import { adviceForRevoked, hasUsableMember, type ProxyStatus } from '../../protocol/api/proxy-status.ts';
import { reportsPassedOverEpoch } from '../../protocol/released-sentences.ts';
import { clientAddressesOf } from '../../runtime/proxy/client-addresses.ts';
import { savedViewPathOf } from '../../runtime/proxy/proxy-files.ts';
import type { ProxyRoleOptions } from '../../runtime/proxy/proxy-role.ts';
import { SetupError } from '../setup/setup.ts';
import type { Exit } from './platform.ts';
import { say } from './programs.ts';
import { readThrough, statusOf } from './proxy-checks.ts';
import { apply, commandStep, removeStep } from './steps.ts';
import { journalOf, processOf } from './systemd-host.ts';
import { POLL_MS } from './verify.ts';
import type { Waiter } from './waiting.ts';

const READ_MS_MAX = 2 * MINUTE_MS;
/** How long a proxy on a client's host waits for a cluster that may be away. */
const AWAY_MS_MAX = 20_000;
/** Within this time a proxy asks the scheduler again, and learns of a `tls readmit` just before this command. */
const REVOKED_MS_MAX = 12_000;

/** The members of the epoch that a proxy knows get this long to answer. */
const STALE_VIEW_MS = 10_000;

/** Waits until the proxy passes a read on to etcd. Resolves with the causes if its cluster may be away, and is. */
export async function awaitRead(
  service: string,
  options: ProxyRoleOptions,
  mayBeAway: boolean,
  waiter: Waiter,
): Promise<{ readonly absence: string | null } | Exit> {
  const { clock } = waiter;
  const report = waiter.createReport();
  let startMs = clock.monotonicMs();
  const waitsForRead = `for a read through ${service}`;
  let revokedAtMs: number | null = null;
  let failure: string | null = null;
  let hasForgotten = false;

  for (; ; await clock.sleep(POLL_MS)) {
    const status = await statusOf(service, waiter);
    const revoked = status?.tls?.problem?.revoked ?? null;
    const troubles = status === null ? [] : troublesIn(status);
    if (revoked === null) {
      revokedAtMs = null;
      if (failure !== null) report([`${waitsForRead}: ${failure}`, ...troubles]);
      failure = await waiter.wait(waitsForRead, readThrough(service, options, waiter));
    } else {
      revokedAtMs ??= clock.monotonicMs();
      failure = `the proxies of ${revoked} were revoked`;
      report([
        [`${service} gets no certificate, because ${failure}.`, ...adviceForRevoked(revoked)].join('\n'),
      ]);
      if (clock.monotonicMs() - revokedAtMs > REVOKED_MS_MAX) {
        throw new SetupError('not-serving', `${service} cannot serve, because ${failure}`, {
          hint: [...adviceForRevoked(revoked), 'Then repeat your command.'].join('\n'),
        });
      }
    }

    const found = await processOf(service);
    if (found === 'stopped') return { code: null, report: 'Something else has stopped it.' };
    if (found !== 'running') return found;
    if (failure === null) return { absence: null };

    const waitedMs = clock.monotonicMs() - startMs;
    const why = whyHeldByView(status);
    if (!hasForgotten && waitedMs > STALE_VIEW_MS && why !== null && options.dataDir !== null) {
      say(`${service} ${why}`);
      await forgetView(service, options, waiter);
      hasForgotten = true;
      startMs = clock.monotonicMs();
      continue;
    }

    const causes = [failure, ...troubles].join('\n');
    const listens =
      status !== null || clientAddressesOf(options).every((one) => 'path' in one && existsSync(one.path));
    if (mayBeAway && listens && waitedMs > AWAY_MS_MAX && !isTurnedAway(status)) return { absence: causes };
    if (waitedMs > READ_MS_MAX) {
      throw new SetupError('not-serving', `${service} runs, but passes no read on to etcd: ${causes}`, {
        hint: `See ${lineOf(journalOf(service))}. Correct the cause, and repeat your command.`,
      });
    }
  }
}

/** Says why the proxy's saved view keeps it from the cluster that its sources name, or returns `null`. */
function whyHeldByView(status: ProxyStatus | null): string | null {
  if (status === null || hasUsableMember(status)) return null;
  if (status.otherCluster?.from != null)
    return 'keeps to a cluster of which no member serves, and has found another. It will follow that one, so restart its clients.';

  // A proxy that has outlived a site may know a later epoch than the backups did.
  const hasScheduler = status.sources.some(({ name, state }) => name === 'scheduler' && state === 'ok');
  if (!hasScheduler || !status.warnings.some(reportsPassedOverEpoch)) return null;
  return 'waits for an epoch of which no member serves, and the scheduler has another. It will follow that one.';
}

async function forgetView(service: string, options: ProxyRoleOptions, waiter: Waiter): Promise<void> {
  const steps = [
    commandStep('systemctl', 'stop', service),
    removeStep(savedViewPathOf(options)),
    commandStep('systemctl', 'start', service),
  ];
  await apply(steps, waiter);
}

function troublesIn({ sources, members, warnings }: ProxyStatus): readonly string[] {
  return [
    ...sources.filter(({ state }) => state === 'failed').map(({ name, message }) => `${name}: ${message}`),
    ...members.flatMap(({ client, problem }) => (problem === null ? [] : [`${client}: ${problem}`])),
    ...warnings,
  ];
}

/** The scheduler answers, and gives the proxy no certificate, as with a token of another role or a revoked name. */
function isTurnedAway(status: ProxyStatus | null): boolean {
  if (status?.tls === undefined || status.tls.allowsPlain) return false;
  const problem = status.tls.problem ?? null;
  if (problem?.revoked != null) return true;

  const getsNone = status.tls.certificate === null || problem !== null;
  return getsNone && status.sources.some(({ name, state }) => name === 'scheduler' && state === 'ok');
}
