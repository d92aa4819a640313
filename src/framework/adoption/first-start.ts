import { describeError } from '../../base/errors.ts';
import { option, sentences } from '../../base/message.ts';
import type { Logger } from '../../base/ports.ts';
import { runningClock } from '../../base/running-clock.ts';
import { isAccessDenied, isFinal, MesosError } from '../../mesos/errors.ts';
import { createOperatorClient, type OperatorClientOptions } from '../../mesos/operator-client.ts';
import type { OperatorAgent } from '../../mesos/operator-types.ts';
import { DEFAULT_CLUSTER_SIZE } from '../../protocol/identifiers.ts';
import {
  type ClusterRecord,
  isUninstalling,
  newRecord,
  seatsOf,
} from '../../protocol/record/cluster-record.ts';
import { tokenOf } from '../../reconcile/cluster/formation.ts';
import type { SchedulerConfig } from '../config.ts';
import { SchedulerError } from '../scheduler-error.ts';
import type { Monitor } from '../view/monitor.ts';
import { type AdoptionPorts, beginAdoption } from './adopt-cluster.ts';
import { frameworkIdOf, notFirstStart } from './adopted-record.ts';
import { type Findings, findOurs, type MasterFacts, readMasterFacts } from './found-seats.ts';
import { type OldClusterPorts, refuseOldCluster } from './old-cluster.ts';
import { isUnplacedRestore } from './seats-found-in-offers.ts';

/** The initial cluster record for a scheduler with no stored state. The cluster is either new or adopted. */
export interface FirstStart {
  readonly record: ClusterRecord;
  readonly text: string;
  /** Whether Mesos is known to hold no data of the cluster, so that the record would lead to an empty cluster. */
  readonly isEmpty?: boolean;
  /** Whether the master has refused to tell, so that {@link isEmpty} is only assumed. */
  readonly isUnchecked?: boolean;
  /** Whether Mesos may hold members, of which none has shown a quorum. */
  readonly isDown?: boolean;
}

/** Refuses to create what the operator has not made the choices for (rule D1). */
export interface Admission {
  assertNewCluster(): void;
  /** For an existing cluster that has had no archive so far, or has given it up. */
  assertFirstArchive(): Promise<void>;
}

/** Whether an archive would be the first of a cluster that has run without one, or has given its own up. */
export function lacksFirstArchive({ archive, epoch }: ClusterRecord, givenUp: string | null): boolean {
  return (archive == null || archive.id === givenUp) && epoch.phase === 'formed';
}

export type OnWait = Monitor['onStartWait'];
export type FirstStartPorts = OperatorClientOptions &
  AdoptionPorts &
  OldClusterPorts & { readonly admission?: Admission };
export interface FirstStartInput {
  readonly config: SchedulerConfig;
  readonly ports: FirstStartPorts;
  readonly log: Logger;
  readonly monitor?: Pick<Monitor, 'onStartWait'>;
}

/** The delay before retrying a failed request to the master. */
export const MASTER_RETRY_MS = 1_000;
/** How long the scheduler waits for agents to re-register with a newly elected master. */
const AGENTS_AWAITED_MS = 120_000;
/** How long to wait for unlisted agents, in case the master has lost its registry. See {@link mayLackAgents}. */
const UNLISTED_AGENTS_MS = 30_000;
/** The longest expected gap between the first and the last agent to re-register: one ZooKeeper session timeout. */
const REREGISTERING_MS = 10_000;

/**
 * Searches Mesos for an existing cluster and builds the cluster record, without storing it. Rejects with a
 * {@link SchedulerError} if the scheduler cannot start safely, or with a non-retryable `MesosError`.
 */
export async function firstStart(input: FirstStartInput, signal: AbortSignal): Promise<FirstStart> {
  const { config, ports } = input;
  const fresh = (frameworkId: string | null, text: string): FirstStart => ({
    record: freshRecord({ config, ports, frameworkId }),
    text,
    isEmpty: true,
  });
  const findings = await findInMesos(input, signal);
  // Check for name conflicts only before creating a cluster. A conflict must not stop the scheduler from managing its
  // existing cluster.
  if (findings === null || findings.seats.length === 0 || config.bootstrap === 'new') {
    refuseOldCluster(config.framework, findings?.facts ?? null, (await ports.findOldNodes?.()) ?? []);
  }
  if (config.bootstrap === 'new') {
    return fresh(null, 'creating a new cluster because --bootstrap=new is set');
  }
  if (findings === null) {
    const text =
      'not authorized to query the Mesos master, so checking offers for signs of an existing cluster';
    return { ...fresh(null, text), isUnchecked: true };
  }
  rejectRival(findings, config);
  if (findings.seats.length === 0) {
    if (config.bootstrap === 'adopt') throw nothingToAdopt(config);
    const { endedSandboxes } = findings;
    if (endedSandboxes.length > 0 && config.bootstrap !== 'restore') {
      throw notFirstStart(
        `terminated tasks of an earlier cluster. ` +
          `The data of these tasks was stored in sandboxes and is lost: ${endedSandboxes.join(', ')}`,
      );
    }
    return fresh(frameworkIdOf(findings), 'no existing cluster found; creating a new cluster');
  }
  const adoption = await beginAdoption({ config, ports, findings }, signal);
  return { ...adoption, text: describeAdoption(adoption.record) };
}

function describeAdoption({ cluster, epoch, seats }: ClusterRecord): string {
  return `found ${seats.length} seats of cluster ${cluster}, epoch ${epoch.number}`;
}

/**
 * Adopts the running cluster if the stored cluster record is an outdated copy. During bootstrap, the scheduler records
 * every seat before reserving it. The record is therefore outdated if Mesos has a seat that the record does not list.
 * Returns `null` if the record is valid. Rejects with the same errors as {@link firstStart}.
 */
export async function adoptedInstead(
  input: FirstStartInput,
  stored: ClusterRecord,
  signal: AbortSignal,
): Promise<FirstStart | null> {
  const { config, ports } = input;
  const { phase } = stored.epoch;
  const isForming = phase === 'preparing' || phase === 'go' || isUnplacedRestore(stored);
  if (!isForming || isUninstalling(stored) || config.bootstrap === 'new') return null;
  const findings = await findInMesos(input, signal);
  const known = new Set(seatsOf(stored).map((seat) => seat.id));
  const seats = findings?.seats.filter(({ owner }) => owner.cluster === stored.cluster) ?? [];
  if (findings === null || seats.every(({ owner }) => known.has(owner.seat))) return null;
  const { record } = await beginAdoption({ config, ports, findings: { ...findings, seats } }, signal);
  return { record: { ...record, generation: stored.generation + 1 }, text: describeAdoption(record) };
}

function freshRecord({
  config,
  ports,
  frameworkId,
}: {
  readonly config: SchedulerConfig;
  readonly ports: FirstStartPorts;
  readonly frameworkId: string | null;
}): ClusterRecord {
  const cluster = ports.ids.uuid();
  return newRecord({
    cluster,
    framework: { name: config.framework.name, id: frameworkId },
    size: config.spec.size ?? DEFAULT_CLUSTER_SIZE,
    token: tokenOf(cluster, 1, 1, cluster),
    openedAtMs: ports.clock.wallMs(),
  });
}

/** Waits for the master and its agents, then finds this framework's seats. Returns `null` if access is denied. */
async function findInMesos(
  input: FirstStartInput,
  signal: AbortSignal,
): Promise<(Findings & { readonly facts: MasterFacts }) | null> {
  const { config, ports, log } = input;
  const clock = runningClock(ports.clock);
  const client = createOperatorClient(ports);
  const startMs = clock.monotonicMs();
  const onWait = (message: string): void => input.monitor?.onStartWait({ code: 'mesos-unchecked', message });
  let answeredAtMs: number | null = null;
  for (;;) {
    try {
      const facts = await readMasterFacts(client, signal);
      const findings = { ...findOurs(facts, config.framework.name), facts };
      answeredAtMs ??= clock.monotonicMs();
      // Do not wait with --bootstrap=new, so that an operator can start a cluster even if some agents never return.
      if (config.bootstrap === 'new') return findings;
      const mayGrow = clock.monotonicMs() - answeredAtMs < UNLISTED_AGENTS_MS && mayLackAgents(facts, ports);
      if (findings.agentsAwaited === 0 && !mayGrow) return findings;
      // If any seats were found, wait longer, because the agents that have not re-registered may hold more seats.
      const isOurs = findings.seats.length > 0;
      const timeoutMs = Math.max(AGENTS_AWAITED_MS, isOurs ? config.spec.unreachableTimeoutMs : 0);
      if (clock.monotonicMs() - answeredAtMs >= timeoutMs) {
        if (isOurs) return findings;
        refuseOldCluster(config.framework, facts, []);
        throw notFirstStart(
          `${findings.agentsAwaited} agents that have not re-registered and may hold an existing cluster`,
        );
      }
      onWait('waiting for agents to re-register with the master');
      log.info('waiting for agents to re-register with the master', { agents: findings.agentsAwaited });
    } catch (error) {
      if (isAccessDenied(error)) return null;
      if (!(error instanceof MesosError) || isFinal(error) || signal.aborted) throw error;
      const waitedMs = clock.monotonicMs() - startMs;
      if (config.masterTimeoutMs > 0 && waitedMs >= config.masterTimeoutMs) throw noMaster(error, waitedMs);
      onWait(`no Mesos master has responded yet: ${describeError(error)}`);
      log.warn('no Mesos master has responded yet', { error: describeError(error) });
    }
    await clock.sleep(MASTER_RETRY_MS, signal);
    signal.throwIfAborted();
  }
}

/**
 * Whether the master's agent list may be incomplete. A master that was rebuilt together with ZooKeeper has an empty
 * registry, so it reports no missing agents. However, a cluster may be running on agents that have not re-registered
 * yet.
 */
function mayLackAgents({ agents: { agents } }: MasterFacts, { masters, clock }: FirstStartPorts): boolean {
  const usesZooKeeper = masters.changed !== undefined;
  const hasJustReturned = ({ reregistered_time: time }: OperatorAgent): boolean =>
    clock.wallMs() - (time?.nanoseconds ?? 0) / 1e6 < REREGISTERING_MS;
  return usesZooKeeper && (agents.length === 0 || agents.some(hasJustReturned));
}

function rejectRival(findings: Findings, config: SchedulerConfig): void {
  const rival = findings.frameworks.find((framework) => framework.connected);
  if (rival === undefined) return;
  throw new SchedulerError(
    'already-running',
    `another scheduler of framework '${config.framework.name}' is connected to Mesos (framework ID ${rival.id})`,
    { hint: sentences`Stop that scheduler first, or choose another ${option('--framework-name')}.` },
  );
}

function nothingToAdopt(config: SchedulerConfig): SchedulerError {
  return new SchedulerError(
    'nothing-to-adopt',
    `Mesos has no tasks or reservations of framework '${config.framework.name}'`,
    { hint: sentences`Start without ${option('--bootstrap', 'adopt')} to create a new cluster.` },
  );
}

function noMaster(cause: MesosError, waitedMs: number): SchedulerError {
  return new SchedulerError(
    'no-master',
    `no Mesos master has responded in ${Math.round(waitedMs / 1000)} s: ${cause.message}`,
    { cause, hint: sentences`Check ${option('--master')}, or increase ${option('--master-timeout')}.` },
  );
}
