import { stat } from 'node:fs/promises';
import { option, sentences } from '../../base/message.ts';
import { formatBytes } from '../../base/quantities.ts';
import { covers } from '../../base/rights.ts';
import { type Reached, reachOld, reachVoters } from '../../framework/recovery/old-members.ts';
import { v2KeysOf } from '../../framework/recovery/old-survey.ts';
import { parseRolesFile } from '../../protocol/api/api-tokens.ts';
import { type EtcdVersion, readEtcdVersion } from '../../protocol/etcd-versions.ts';
import type { OptionKey, SchedulerOptions } from '../../protocol/options/options.ts';
import { alarmsIn } from '../../protocol/record/move.ts';
import { quorumOf } from '../../reconcile/quorum.ts';
import { hazardsOf, hazardsOfAlarm, hazardsOfUsers } from '../../reconcile/recovery/move-hazards.ts';
import { objectionToOld } from '../../reconcile/recovery/old-etcd.ts';
import { withOldCluster } from '../../runtime/direct/old-cluster-state.ts';
import { readSecretText } from '../../runtime/machine/secret-file.ts';
import { type Judged, judged } from './check-line.ts';

interface Known {
  /** The members' etcd, or `null` if it is unknown. */
  readonly version: EtcdVersion | null;
  /** The options whose files can be read here. */
  readonly fileKeys: readonly OptionKey[];
}

/** Says what a rehearsal would find, as far as that needs no snapshot and no hash. */
export async function checkOldCluster(
  options: SchedulerOptions,
  { version, fileKeys }: Known,
  signal: AbortSignal,
): Promise<readonly Judged[]> {
  const { moveFrom: from, quotaBytes } = options;
  if (from === null) return [];
  return await withOldCluster(options, async (ports, oldUser) => {
    const first = await reachOld(ports, { from, clusterId: null }, signal);
    const { status } = first;
    const objection = objectionToOld({ ...status, alarms: alarmsIn(status.errors) }, null);
    if (objection !== null)
      return [
        judged(
          'failed',
          objection,
          sentences`See docs/migrate.md. After a move, remove ${option('--move-from')}.`,
        ),
      ];
    const { listed, reached, isDirect } = await reachVoters(ports, from, first, signal);
    const sizeBytes = Math.max(...reached.map((one) => one.status.dbSizeBytes));
    const refusals = [...judgeVersions(reached, version), ...judgeSize(sizeBytes, quotaBytes)];
    if (refusals.length > 0) return refusals;
    const rolesFile = fileKeys.includes('apiRolesFile') ? options.apiRolesFile : null;
    // If this cannot be read, the rehearsal finds it in the data.
    const hasUsers = (await first.client.authState(signal).catch(() => null))?.isEnabled === true;
    const versions = reached.map((one) => one.status.version);
    const hazards = [
      ...hazardsOf({ v2: await v2KeysOf(ports, reached, signal), isDirect, sizeBytes }, { quotaBytes }),
      ...hazardsOfAlarm(versions, hasUsers),
      ...hazardsOfUsers(await weakerUsers(first, oldUser, await proxyNamesIn(rolesFile), signal)),
    ];
    const few = `only ${reached.length} of ${listed.length} old voters can be reached, so no majority will vouch for the data`;
    return [
      judged('passed', `the old cluster ${status.clusterId} runs etcd ${status.version}, and has a quorum`),
      ...(reached.length < quorumOf(listed.length)
        ? [judged('warning', few, sentences`Name every member in ${option('--move-from')}.`)]
        : []),
      ...hazards.map(({ name, message }) =>
        judged('warning', message, `Otherwise the cut-over needs --accept ${name}.`),
      ),
    ];
  });
}

/** The data has the version of the oldest member. */
function judgeVersions(members: readonly Reached[], own: EtcdVersion | null): readonly Judged[] {
  const minor = Math.min(...members.map(({ status }) => readEtcdVersion(status.version)?.minor ?? 0));
  if (own === null || minor <= own.minor) return [];
  const message = `the old cluster runs etcd 3.${minor}, but the members would run etcd ${own.text}`;
  return [judged('failed', message, `Give the members etcd 3.${minor} or newer.`)];
}

function judgeSize(sizeBytes: number, quotaBytes: number): readonly Judged[] {
  if (sizeBytes <= quotaBytes) return [];
  const message = `the old cluster has ${formatBytes(sizeBytes)}, which exceeds the quota of ${formatBytes(quotaBytes)}`;
  return [
    judged(
      'failed',
      message,
      sentences`Raise ${option('--quota-backend-bytes')}, or compact and defragment the old cluster.`,
    ),
  ];
}

/** A file that cannot be read has its own line, and a pipe can be read only once. */
async function proxyNamesIn(file: string | null): Promise<readonly string[]> {
  if (file === null || (await stat(file).catch(() => null))?.isFile() !== true) return [];
  const { tokens } = parseRolesFile(await readSecretText('--api-roles-file', file).catch(() => ''));
  return tokens.filter(({ role }) => role === 'proxy').map(({ name }) => name);
}

/** Assumes that the proxies have the scheduler's old certificate, as `init` sets it up. */
async function weakerUsers(
  { client, url }: Reached,
  oldUser: string | null,
  names: readonly string[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (oldUser === null || names.length === 0 || !url.startsWith('https:')) return [];
  if ((await client.authState(signal))?.isEnabled !== true) return [];
  const needed = await client.rightsOf(oldUser, signal);
  const weaker: string[] = [];
  for (const name of names) if (!covers(await client.rightsOf(name, signal), needed)) weaker.push(name);
  return weaker;
}
