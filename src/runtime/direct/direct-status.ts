import { type ArchiveSurvey, surveyArchive } from '../../backup/upkeep/survey.ts';
import { orAborted } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { ClientIdentity } from '../../etcd/port.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { MembersError } from '../../protocol/members-port.ts';
import type { OptionInputs } from '../../protocol/options/option-reader.ts';
import { resolveOptions } from '../../protocol/options/option-sources.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import type { OrderKey } from '../../protocol/signature.ts';
import { FRESH_MS } from '../../reconcile/observation.ts';
import { openArchiveToRead } from '../archive/archive-place.ts';
import { placeOf } from '../archive/scheduler-places.ts';
import { createConnector } from '../http/connector.ts';
import { readSecretText } from '../machine/secret-file.ts';
import { readConfigFile } from '../scheduler/config-file.ts';
import { findMembers, type MemberAddress, type SourceResult } from './find-members.ts';
import { type OldClusterState, readOldCluster } from './old-cluster-state.ts';

/** The output of `etcd-mesos status --direct --json`. */
export interface DirectStatus {
  readonly name: string;
  /** `unknown` if no supervisor responds. `unconfirmed` if some respond, but none reports a quorum. */
  readonly quorum: 'confirmed' | 'unconfirmed' | 'unknown';
  readonly sources: readonly SourceResult[];
  readonly members: readonly DirectMember[];
  /** `null` if no archive is configured. */
  readonly archive: ArchiveSurvey | { readonly problem: string } | null;
  /** Present if the archive has a copy. */
  readonly copy?: DirectStatus['archive'];
  /** Present if `--move-from` or the record names the old cluster of a move. */
  readonly old?: OldClusterState;
}

export interface DirectMember extends MemberAddress {
  readonly hasQuorum: boolean;
  /** `null` if the supervisor did not respond. */
  readonly status: MemberStatus | null;
  readonly problem: string | null;
}

type Environment = OptionInputs['environment'];

const MEMBER_TIMEOUT_MS = 3_000;
const ARCHIVE_TIMEOUT_MS = 30_000;

/**
 * Reads the cluster's state without asking a scheduler. Writes nothing and takes no lock. This function is mostly
 * needed when some sources of information are down, so it reports their failures in the result.
 * @param inputs the scheduler's options
 * @param supervisors the URLs of extra supervisors to ask, besides the ones that are discovered automatically
 */
export async function readDirectStatus(
  inputs: Omit<OptionInputs, 'file'>,
  supervisors: readonly string[],
): Promise<DirectStatus> {
  const options = await readDirectOptions(inputs);
  const [{ sources, addresses, orderKey, move }, archive, copy] = await Promise.all([
    findMembers(options, supervisors, inputs.environment['MESOS_SANDBOX']),
    readArchive(options, 'archive'),
    readArchive(options, 'archiveCopy'),
  ]);
  const from = options.moveFrom ?? move?.from;
  const old = from && (await readOldCluster(options, from));
  const members = await Promise.all(
    addresses.map(async (address) => await askMember(address, orderKey, inputs.environment)),
  );
  const withoutQuorum = members.some(({ status }) => status !== null) ? 'unconfirmed' : 'unknown';
  const quorum = members.some(({ hasQuorum }) => hasQuorum) ? 'confirmed' : withoutQuorum;
  return {
    name: options.frameworkName,
    quorum,
    sources,
    members,
    archive,
    ...(copy && { copy }),
    ...(old && { old }),
  };
}

/** Resolves the scheduler's options. `masterUrls` is empty if no master is configured. */
export async function readDirectOptions(given: Omit<OptionInputs, 'file'>): Promise<SchedulerOptions> {
  const inputs = { ...given, file: await readConfigFile(given) };
  return resolveOptions(inputs, { isForClient: true }).options;
}

async function askMember(
  address: MemberAddress,
  orderKey: OrderKey | null,
  environment: Environment,
): Promise<DirectMember> {
  const failed = (problem: string): DirectMember => ({ ...address, hasQuorum: false, status: null, problem });
  if (address.url === null) return failed('the Mesos master does not know its address');
  const signal = AbortSignal.timeout(MEMBER_TIMEOUT_MS);
  try {
    const status = await statusAt(address.url, orderKey, environment, signal);
    if (address.seat !== null && status.seat !== address.seat)
      return failed(`${address.url} now belongs to another member`);
    const { slot, seat, probe, needsUser, problem } = status;
    const hasQuorum =
      needsUser?.quorum === true || (probe?.confirmedMembers != null && probe.ageMs <= FRESH_MS);
    return { ...address, slot, seat, hasQuorum, status, problem };
  } catch (error) {
    return failed(signal.aborted ? timedOut(address.url, MEMBER_TIMEOUT_MS) : describeError(error));
  }
}

/** Uses etcdctl's certificate if the member has TLS, and the order key is missing or refused. */
async function statusAt(
  url: string,
  orderKey: OrderKey | null,
  environment: Environment,
  signal: AbortSignal,
): Promise<MemberStatus> {
  try {
    if (orderKey !== null || !url.startsWith('https:'))
      return await createConnector({ orderKey: () => orderKey }).members.status(url, null, signal);
  } catch (error) {
    if (!(error instanceof MembersError && error.code === 'closed')) throw error;
  }
  const identity = await readIdentity(environment);
  return await createConnector({ identity: () => identity }).members.status(url, null, signal);
}

/** Reads the files that etcdctl would use. */
async function readIdentity(environment: Environment): Promise<ClientIdentity> {
  const read = async (variable: string): Promise<string> => {
    const file = environment[variable];
    if (file) return await readSecretText(variable, file);
    throw new Error('the member needs --order-key-file, or ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY');
  };
  return {
    ca: await read('ETCDCTL_CACERT'),
    cert: await read('ETCDCTL_CERT'),
    key: await read('ETCDCTL_KEY'),
  };
}

async function readArchive(
  options: SchedulerOptions,
  of: 'archive' | 'archiveCopy',
): Promise<DirectStatus['archive']> {
  const archive = options[of];
  if (archive === null) return null;
  const signal = AbortSignal.timeout(ARCHIVE_TIMEOUT_MS);
  try {
    const opened = openArchiveToRead(placeOf(archive, options, of), signal);
    return await orAborted(
      signal,
      opened.then((found) => surveyArchive(found, signal)),
    );
  } catch (error) {
    return { problem: signal.aborted ? timedOut(archive, ARCHIVE_TIMEOUT_MS) : describeError(error) };
  }
}

const timedOut = (what: string, timeoutMs: number): string =>
  `${what} did not respond within ${timeoutMs / 1000} s`;
