import { DAY_MS } from '../../base/duration.ts';
import type { Clock } from '../../base/ports.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { AUTHORITY_NOTICE_MS, type Authority } from '../../protocol/tls/authority.ts';
import { proveAuthority, whyRootFails } from '../../runtime/tls/authority-proof.ts';
import { type GivenAuthority, readGivenAuthority, unusableError } from '../../runtime/tls/given-authority.ts';
import { isRoot } from '../../runtime/tls/lineage.ts';
import { type Judged, judged } from './check-line.ts';

/** Rejects if the operator's CA cannot be used. Another line reports a record that cannot be read. */
export async function checkGivenCa(
  options: Parameters<typeof readGivenAuthority>[0] & Pick<SchedulerOptions, 'etcdBinary'>,
  record: Promise<Pick<ClusterRecord, 'tls'> | null>,
  clock: Clock,
): Promise<readonly Judged[]> {
  const given = await readGivenAuthority(options);
  if (given === null) return [];
  const present = (await record.catch(() => null))?.tls?.authorities.find(({ id }) => id === given.id);
  const nowMs = clock.wallMs();
  const circumstances = { etcdBinary: options.etcdBinary, nowMs, present };
  const { problem, whyUntried } = await proveAuthority(given, circumstances);
  if (problem !== null) {
    if (!(await isInUse(given, present)) || given.notAfterMs <= nowMs)
      throw unusableError(given.file, problem);
    return [
      judged(
        'warning',
        `your CA ${given.id} stays in use, but ${problem}`,
        'Correct its chain, or replace it.',
      ),
    ];
  }
  const lines = [judgeEnd(given, nowMs)];
  if (whyUntried !== null)
    lines.push(
      judged('unknown', `no etcd has tried your CA: ${whyUntried}`, 'Run the check with an etcd in PATH.'),
    );
  if (!given.lineage.some(isRoot))
    lines.push(
      judged(
        'warning',
        'the chain of your CA was not verified, because it reaches no root',
        `Add every issuer and the root to ${given.file}.`,
      ),
    );

  const whyRefused = await whyRootFails(given, circumstances);
  if (whyRefused !== null)
    lines.push(
      judged(
        'warning',
        `clients that trust only the root of your CA will refuse the members: ${whyRefused}`,
        'Give them the cluster’s ca.pem, or have the chain corrected.',
      ),
    );
  return lines;
}

/** Whether the cluster has this very certificate. A renewal that cannot be used must fail the check. */
async function isInUse(given: GivenAuthority, present: Authority | undefined): Promise<boolean> {
  const { isSameIssuer } = await import('../../runtime/tls/signing.ts');
  return present?.notAfterMs === given.notAfterMs && (await isSameIssuer(given, present.certificate));
}

function judgeEnd({ id, notAfterMs, pki }: GivenAuthority, nowMs: number): Judged {
  const leftMs = pki.notAfterMs - nowMs;
  const ends = pki.notAfterMs < notAfterMs ? 'its chain ends' : 'ends';
  const observed = `your CA ${id} can sign, and ${ends} in ${Math.floor(leftMs / DAY_MS)} days`;
  return leftMs > AUTHORITY_NOTICE_MS
    ? judged('passed', observed)
    : judged('warning', observed, 'Ask for a CA that lasts for years.');
}
