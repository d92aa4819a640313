import { glob, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { jsonOf } from '../src/base/body.ts';

interface Step {
  readonly atMs: number;
  readonly text: string;
}

/** The messages that mark a step in the logs of etcd and of the Mesos fetcher and executor. */
const MILESTONES =
  /Fetching URI|Fetched|Executor registered|starting an etcd server|became leader|ready to serve client|promote member/;

/** Merges the logs of the scheduler and of all sandboxes below `directory`, for a period of wall-clock time. */
export async function timeline(directory: string, fromMs: number, toMs: number): Promise<readonly string[]> {
  const steps: Step[] = [];
  for await (const file of glob(['scheduler.log', '**/{runs/*-*,sandboxes/*/*}/std{out,err}'], {
    cwd: directory,
  })) {
    const source = /([^/]+)__/.exec(file)?.[1] ?? 'scheduler';
    for (const line of (await readFile(join(directory, file), 'utf8')).split('\n')) {
      const step = jsonStep(line) ?? mesosStep(line);
      if (step !== null) steps.push({ ...step, text: `${source.padEnd(14)} ${step.text}` });
    }
  }
  return [...steps, { atMs: toMs, text: 'done' }]
    .filter(({ atMs }) => atMs >= fromMs && atMs <= toMs)
    .toSorted((left, right) => left.atMs - right.atMs)
    .map(({ atMs, text }) => `${String(atMs - fromMs).padStart(6)} ms  ${text.slice(0, 110)}`);
}

function jsonStep(line: string): Step | null {
  const { time, event, slot, text, ts, msg } = (jsonOf(line) ?? {}) as Partial<Record<string, string>>;
  if (event === 'known defect' || event === 'order carried out') return null;
  if (time !== undefined) {
    return {
      atMs: Date.parse(time),
      text: text === undefined ? `${event}` : `${slot ?? 'cluster'}: ${text}`,
    };
  }
  return ts !== undefined && MILESTONES.test(line) ? { atMs: Date.parse(ts), text: `etcd: ${msg}` } : null;
}

/** Parses a line such as `I0102 15:04:05.000000 4711 exec.cpp:237] Executor registered`. The time is local. */
function mesosStep(line: string): Step | null {
  const [, month, day, time] = /^I(\d\d)(\d\d) ([\d:.]+) /.exec(line) ?? [];
  const milestone = MILESTONES.exec(line)?.[0];
  if (time === undefined || milestone === undefined) return null;
  return {
    atMs: Date.parse(`${new Date().getFullYear()}-${month}-${day}T${time}`),
    text: `Mesos: ${milestone}`,
  };
}
