import { describeKind } from '../../assessment/recovery-status.ts';
import { describeError } from '../../base/errors.ts';
import { countOf } from '../../base/quantities.ts';
import { findOurs, isVisible, portsOf, readMasterFacts } from '../../framework/adoption/found-seats.ts';
import type { MasterSource } from '../../mesos/master-source.ts';
import { supervisorUrlOf } from '../../protocol/launch.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import type { Move } from '../../protocol/record/move.ts';
import { parseRecord } from '../../protocol/record/stored-record.ts';
import type { OrderKey } from '../../protocol/signature.ts';
import { createHttpTransport } from '../http/http-transport.ts';
import { createLogger } from '../log/logger.ts';
import { createSystemClock } from '../machine/clock.ts';
import { openMasterAccess, operatorClientOf } from '../scheduler/master-access.ts';
import { openStateToRead, type StateReader } from '../state/scheduler-state.ts';

export interface MemberAddress {
  /** `slot` and `seat` are `null` if only the address is known. */
  readonly slot: string | null;
  readonly seat: string | null;
  readonly hostname: string;
  /** The supervisor's URL, or `null` if the master cannot reach the agent. */
  readonly url: string | null;
}

export interface SourceResult {
  readonly source: 'record' | 'mesos';
  readonly failed: boolean;
  readonly message: string;
}

interface Found {
  readonly message: string;
  readonly addresses: readonly MemberAddress[];
  readonly move?: Move | undefined;
}

const MASTER_TIMEOUT_MS = 15_000;

/** Collects members from three sources: the stored cluster record, Mesos, and the given supervisor URLs. */
export async function findMembers(
  options: SchedulerOptions,
  supervisors: readonly string[],
  sandbox: string | undefined,
): Promise<{
  readonly sources: readonly SourceResult[];
  readonly addresses: readonly MemberAddress[];
  readonly move: Move | undefined;
  /** `null` if it cannot be read. Only closed members ask for it. */
  readonly orderKey: OrderKey | null;
}> {
  const state = await openStateToRead(options, createLogger({ level: 'silent' }));
  const orderKey = state.orderKey().catch(() => null);
  const results = await Promise.all([
    settle('record', fromRecord(options, state)),
    settle('mesos', fromMesos(options, state.masters, sandbox)),
  ]);
  await orderKey;
  await state.close();
  const given = supervisors.map((url) => ({ slot: null, seat: null, hostname: new URL(url).host, url }));
  const all = [...results.flatMap(({ addresses }) => addresses), ...given];
  const isFirst = ({ seat, url }: MemberAddress, at: number): boolean =>
    at === all.findIndex((other) => (seat === null ? other.url === url : other.seat === seat));
  return {
    orderKey: await orderKey,
    sources: results.map(({ source, failed, message }) => ({ source, failed, message })),
    move: results[0].move,
    addresses: all.filter(isFirst).sort((a, b) => (a.slot ?? '').localeCompare(b.slot ?? '')),
  };
}

async function settle(source: SourceResult['source'], search: Promise<Found>): Promise<SourceResult & Found> {
  try {
    return { source, failed: false, ...(await search) };
  } catch (error) {
    return { source, failed: true, message: describeError(error), addresses: [] };
  }
}

async function fromRecord({ zkState, stateDir }: SchedulerOptions, state: StateReader): Promise<Found> {
  const bytes = await state.recordBytes();
  if (bytes === null) return { message: `none in ${zkState ?? stateDir}`, addresses: [] };
  const { epoch, seats, recovery, move } = parseRecord(bytes);
  const work =
    recovery === null
      ? ''
      : `; a ${describeKind(recovery.kind)} has begun, and only a scheduler can finish it`;
  const commit =
    move === undefined ? '' : `; the move is ${move.state === 'waiting' ? 'not committed' : 'committed'}`;
  return {
    move,
    message: `epoch ${epoch.number}, ${countOf(seats.length, 'member')}${work}${commit}`,
    addresses: seats.map((seat) => ({
      slot: seat.slot,
      seat: seat.id,
      hostname: seat.hostname,
      url: supervisorUrlOf(seat),
    })),
  };
}

async function fromMesos(
  options: SchedulerOptions,
  masters: MasterSource | null,
  sandbox: string | undefined,
): Promise<Found> {
  if (masters === null) return { message: 'not asked, because --master is not set', addresses: [] };
  const access = await openMasterAccess(options, sandbox);
  const transport = createHttpTransport({ ca: access.ca });
  const client = operatorClientOf(access, { transport, clock: createSystemClock(), masters });
  const signal = AbortSignal.timeout(MASTER_TIMEOUT_MS);
  const ours = findOurs(await readMasterFacts(client, signal), options.frameworkName);
  const isConnected = ours.frameworks.some(({ connected }) => connected);
  return {
    message: `${countOf(ours.seats.length, 'member')}; ${isConnected ? 'a' : 'no'} scheduler is connected`,
    addresses: ours.seats.map((found) => {
      const { owner, host, hostname } = found;
      const reserved = portsOf(found);
      const url = reserved !== null && isVisible(found) ? supervisorUrlOf({ host, ports: reserved }) : null;
      return { slot: owner.slot, seat: owner.seat, hostname, url };
    }),
  };
}
