import { MESOS_BUILD, MESOS_VERSION, UNNAMED_IN_V1 } from '../../src/local/master/state/mesos-build.ts';
import { DIFFERENCES_WITH_1_11, SERVER_SCRIPTS, type ServerScript } from './server-scripts.ts';
import {
  isObject,
  type Json,
  type JsonObject,
  type MesosVersion,
  readTrace,
  type TraceEntry,
  traceNames,
} from './trace.ts';

/** A recording to compare the local Mesos against, and the script that recreates its agents and tasks. */
export interface ServerCase {
  readonly name: string;
  readonly trace: readonly TraceEntry[];
  readonly script: ServerScript;
}

/** Returns the test cases for a Mesos version. Scripts use the 1.12 timings, so they are retimed for 1.11. */
export function serverCases(version: MesosVersion): readonly ServerCase[] {
  return traceNames(version).map((name) => {
    const script = SERVER_SCRIPTS[name];
    if (script === undefined) throw new Error(`server-scripts.ts has no script for the recording ${name}`);
    const recorded = readTrace(version, name);
    if (version === '1.12') return { name, trace: asLocalVersion(recorded), script };
    const trace = (RANDOM_IN_1_11[name] ?? []).reduce((before, change) => change(before), recorded);
    const moved = { ...retimed(script, readTrace('1.12', name), trace), ...DIFFERENCES_WITH_1_11[name] };
    return { name, trace, script: moved };
  });
}

type Change = (trace: readonly TraceEntry[]) => readonly TraceEntry[];

/**
 * Adjusts recordings in which Mesos 1.11 behaved nondeterministically, so that they match the deterministic local
 * Mesos. Entry numbers start at 1.
 */
const RANDOM_IN_1_11: Readonly<Record<string, readonly Change[]>> = {
  // The first heartbeat came after the first offers.
  '08-agent-lost-and-back': [swap(3, 4)],
  '16-failover-timeout-expires': [swap(3, 4)],
  // Offers that are rescinded at the same time come in random order.
  '10-maintenance-and-drain': [swap(11, 12), swap(20, 22), swap(21, 22)],
  // The container already had its network, but no process yet.
  '13-default-executor-task-group': [withoutNetwork(8)],
};

/** Swaps two entries but leaves the timestamps in their original order. */
function swap(first: number, second: number): Change {
  return (trace) => {
    const [a, b] = [trace[first - 1], trace[second - 1]] as [TraceEntry, TraceEntry];
    return trace.with(first - 1, { ...b, t: a.t }).with(second - 1, { ...a, t: b.t });
  };
}

function withoutNetwork(entry: number): Change {
  return (trace) =>
    trace.with(entry - 1, JSON.parse(JSON.stringify(trace[entry - 1], leaveOut)) as TraceEntry);
}

const leaveOut = (name: string, value: unknown): unknown => (name === 'network_infos' ? undefined : value);

function asLocalVersion(trace: readonly TraceEntry[]): readonly TraceEntry[] {
  return withLocalVersion(trace as unknown as Json) as unknown as readonly TraceEntry[];
}

/** Replaces the version information of Mesos 1.12 with the values that the local Mesos reports. */
function withLocalVersion(value: Json): Json {
  if (value === '1.12.0') return MESOS_VERSION;
  if (Array.isArray(value)) return (value as readonly Json[]).map(withLocalVersion);
  if (!isObject(value)) return value;
  if (UNNAMED_IN_V1.has(String(value['type']))) return {};
  const { git_branch, ...rest } = value;
  const build = git_branch === undefined ? {} : MESOS_BUILD;
  return Object.fromEntries(
    Object.entries({ ...rest, ...build }).map(([name, item]) => [name, withLocalVersion(item as Json)]),
  );
}

/** Shifts the script's times from the `before` recording to the matching events in the `after` recording. */
function retimed(
  script: ServerScript,
  before: readonly TraceEntry[],
  after: readonly TraceEntry[],
): ServerScript {
  const pairs = pairsOf(before, after);
  const timeOf = (t: number): number => {
    const distance = (pair: Pair): number => Math.abs(pair.before - t);
    const nearest = pairs.reduce((best, pair) => (distance(pair) < distance(best) ? pair : best));
    return nearest.after + t - nearest.before;
  };
  const at = <T extends { readonly t: number }>(steps: readonly T[] = []): readonly T[] =>
    steps.map((step) => ({ ...step, t: timeOf(step.t) }));
  const numbers = agentNumbers(after);
  const agents = script.agents
    .map((agent) => ({ ...agent, registeredMs: timeOf(agent.registeredMs) }))
    .sort((a, b) => numberOf(numbers, a.description.hostname) - numberOf(numbers, b.description.hostname));
  return {
    ...script,
    agents,
    tasks: Object.fromEntries(Object.entries(script.tasks ?? {}).map(([task, steps]) => [task, at(steps)])),
    actions: at(script.actions),
  };
}

/** The times of the same event in two recordings. */
interface Pair {
  readonly before: number;
  readonly after: number;
}

/** Matches up the notes and master messages of two recordings. Script times are based on these entries. */
function pairsOf(before: readonly TraceEntry[], after: readonly TraceEntry[]): readonly Pair[] {
  const waiting = after.map((entry) => ({ t: entry.t, what: describe(entry) }));
  return before.flatMap((entry) => {
    const what = describe(entry);
    const index = what === null ? -1 : waiting.findIndex((other) => other.what === what);
    const [found] = index === -1 ? [] : waiting.splice(index, 1);
    return found === undefined ? [] : [{ before: entry.t, after: found.t }];
  });
}

function describe(entry: TraceEntry): string | null {
  if (entry.kind === 'note') return entry.text;
  if (entry.kind === 'subscribe') return `${entry.kind} ${entry.scheduler}`;
  if (entry.kind !== 'event') return null;
  const { update, type } = entry.event as { type: string; update?: { status: JsonObject } };
  if (update === undefined) return `${entry.scheduler} ${type}`;
  const { task_id, state, reason = '' } = update.status;
  return JSON.stringify([entry.scheduler, task_id, state, reason]);
}

/** Agents are numbered in the order in which they register. */
function agentNumbers(trace: readonly TraceEntry[]): ReadonlyMap<string, number> {
  const text = JSON.stringify(trace);
  const found = text.matchAll(/"agent_id":\{"value":"[^"]*-S(\d+)"\},"hostname":"([^"]+)"/g);
  return new Map([...found].map(([, number, hostname]) => [hostname ?? '', Number(number)]));
}

function numberOf(numbers: ReadonlyMap<string, number>, hostname: string): number {
  return numbers.get(hostname) ?? Number.POSITIVE_INFINITY;
}
