import type { Clock } from '../../base/ports.ts';
import { formatBytes } from '../../base/quantities.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';

/** Reports progress as a bar on a terminal, or as an occasional line if the output is piped. */
export interface Progress {
  readonly step: (step: ProgressStep) => void;
  /** Finishes the current step. Call this before printing anything else. It is idempotent. */
  end(): void;
}
export interface ProgressStep {
  /** The step name. A new progress bar starts whenever the name changes. */
  readonly step: string;
  readonly done: number;
  /** `null` if the total is unknown. */
  readonly total: number | null;
  readonly unit: 'bytes' | 'revisions' | 'hashes' | 'keys' | 'objects';
}

export interface ProgressStream {
  readonly isTTY?: boolean | undefined;
  readonly columns?: number | undefined;
  write(text: string): unknown;
}

/** The minimum interval between redraws of the progress bar. */
const REDRAW_MS_MIN = 100;
/** The minimum interval between progress lines when the output is piped. */
export const LINE_MS_MIN = 10_000;
const BAR_CHARACTERS = 20;

interface Step {
  readonly name: string;
  readonly startMs: number;
  /** The value of `done` when the step started. */
  readonly startDone: number;
  readonly unit: ProgressStep['unit'];
  shownMs: number;
  done: number;
  total: number | null;
}

/** @param options.isWanted pass `false` to suppress all progress output */
export function progressOn(
  stream: ProgressStream,
  {
    isWanted = true,
    clock = createSystemClock(),
  }: { isWanted?: boolean; clock?: Pick<Clock, 'monotonicMs'> } = {},
): Progress {
  if (!isWanted) return { step: () => undefined, end: () => undefined };
  const isTerminal = stream.isTTY === true;
  let step: Step | null = null;
  const show = (current: Step, nowMs: number): void => {
    current.shownMs = nowMs;
    const seconds = (nowMs - current.startMs) / 1000;
    if (isTerminal) stream.write(`\r\u001b[K${barOf(current, seconds).slice(0, (stream.columns ?? 80) - 1)}`);
    else stream.write(`${lineOf(current, seconds)}\n`);
  };
  const end = (): void => {
    if (step === null) return;
    if (isTerminal) stream.write('\r\u001b[K');
    else show(step, clock.monotonicMs());
    step = null;
  };
  return {
    step: ({ step: name, done, total, unit }) => {
      const nowMs = clock.monotonicMs();
      if (step?.name !== name) {
        end();
        step = { name, unit, startMs: nowMs, startDone: done, shownMs: nowMs, done, total };
        if (isTerminal) show(step, nowMs);
        return;
      }
      step.done = done;
      step.total = total;
      if (nowMs - step.shownMs >= (isTerminal ? REDRAW_MS_MIN : LINE_MS_MIN)) show(step, nowMs);
    },
    end,
  };
}

/** Example: `reading the full backup [=====>              ]  27 %, 1.2 GiB of 4.4 GiB, 210.0 MiB/s, 15 s left` */
function barOf(step: Step, seconds: number): string {
  const { name, done, total } = step;
  if (total === null || total <= 0) return lineOf(step, seconds);
  const part = Math.min(1, done / total);
  const filled = Math.floor(part * BAR_CHARACTERS);
  const head = filled < BAR_CHARACTERS ? '>' : '';
  const bar = `${'='.repeat(filled)}${head}`.padEnd(BAR_CHARACTERS);
  const doneSinceStart = done - step.startDone;
  const left = doneSinceStart > 0 && seconds >= 1 ? ((total - done) * seconds) / doneSinceStart : null;
  const remaining = left === null ? '' : `, ${formatSeconds(Math.max(0, left))} left`;
  return `${name} [${bar}] ${String(Math.floor(part * 100)).padStart(3)} %, ${amountOf(step)}${rateOf(step, seconds)}${remaining}`;
}

/** Example: `reading the full backup: 4.4 GiB, 210.0 MiB/s` */
function lineOf(step: Step, seconds: number): string {
  return `${step.name}: ${amountOf(step)}${rateOf(step, seconds)}`;
}

function amountOf({ done, total, unit }: Step): string {
  const text = (amount: number): string => (unit === 'bytes' ? formatBytes(amount) : String(amount));
  const amount = total === null || total === done ? text(done) : `${text(done)} of ${text(total)}`;
  return unit === 'bytes' ? amount : `${amount} ${unit}`;
}

function rateOf({ done, startDone, unit }: Step, seconds: number): string {
  if (unit !== 'bytes' || seconds < 1) return '';
  return `, ${formatBytes(Math.round((done - startDone) / seconds))}/s`;
}

function formatSeconds(seconds: number): string {
  if (seconds < 90) return `${Math.ceil(seconds)} s`;
  return seconds < 5400 ? `${Math.round(seconds / 60)} min` : `${(seconds / 3600).toFixed(1)} h`;
}
