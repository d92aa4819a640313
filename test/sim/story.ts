import type { LogFields, Logger } from '../../src/base/ports.ts';

/** The event log of a simulation run. Two runs of the same seed must produce logs with the same hash. */
export interface Story {
  /**
   * Adds a line.
   * @param why the reason, if there is one.
   */
  add(actor: string, what: string, why?: string): void;
  /**
   * Returns a logger that adds its lines to the story.
   * @param shown.from the minimum level to display (default: `info`). Lines below this level only affect the hash,
   * unless {@link StoryOptions.debug} is set.
   */
  logger(actor: string, shown?: { readonly from: 'info' | 'warn' }): Logger;
  /** The hash of all lines so far, in hexadecimal. */
  hash(): string;
  /** Returns the most recent lines, oldest first. The columns are the time in seconds, actor, event and reason. */
  lines(): readonly string[];
}

export interface StoryOptions {
  readonly monotonicMs: () => number;
  /** Shows everything that is logged. */
  readonly debug: boolean;
  /** Called with every line that is shown. */
  readonly onLine?: (line: string) => void;
}

/** The maximum number of lines to keep. The most recent lines are enough to explain a failure. */
const LINES_MAX = 20_000;

export const STORY_HEADER = lineOf('seconds', 'actor', 'what', 'why');

export function createStory({ monotonicMs, debug, onLine }: StoryOptions): Story {
  const lines: string[] = [];
  let high = 0x811c9dc5;
  let low = 0x01234567;

  const note = (line: string) => {
    for (let position = 0; position < line.length; position += 1) {
      high = Math.imul(high ^ line.charCodeAt(position), 0x01000193);
      low = Math.imul(low ^ (high >>> 7), 0x85ebca6b) + position;
    }
  };
  const show = (line: string) => {
    onLine?.(line);
    lines.push(line);
    if (lines.length > LINES_MAX) lines.splice(0, LINES_MAX / 2);
  };
  const now = () => (monotonicMs() / 1000).toFixed(3);

  const add = (actor: string, what: string, why = '') => {
    const line = lineOf(now(), actor, what, why);
    note(line);
    show(line);
  };

  const loggerOf = (actor: string, shown: boolean, inherited: LogFields): Logger => {
    const at =
      (level: string, isShown: boolean) =>
      (event: string, fields: LogFields = {}) => {
        const { reason, ...others } = { ...inherited, ...fields };
        const line = lineOf(now(), actor, `${level}${event}${textOf(others)}`, valueText(reason ?? ''));
        note(line);
        if (isShown) show(line);
      };
    return {
      debug: debug ? at('(debug) ', true) : () => {},
      info: at('', shown || debug),
      warn: at('(warn) ', true),
      error: at('(error) ', true),
      child: (fields) => loggerOf(actor, shown, { ...inherited, ...fields }),
    };
  };

  return {
    add,
    logger: (actor, shown = { from: 'info' }) => loggerOf(actor, shown.from === 'info', {}),
    hash: () => [high, low].map((part) => (part >>> 0).toString(16).padStart(8, '0')).join(''),
    lines: () => lines,
  };
}

function lineOf(time: string, actor: string, what: string, why: string): string {
  const start = `${time.padStart(9)}  ${actor.padEnd(12)}  `;
  return why === '' ? start + what : `${start}${what.padEnd(60)}  ${why}`;
}

/** Formats log fields. Omits null and undefined values, and the `id` field, which is of no use to a reader. */
function textOf(fields: LogFields): string {
  return Object.entries(fields)
    .filter(([name, value]) => value !== undefined && value !== null && name !== 'id')
    .map(([name, value]) => ` ${name}=${valueText(value)}`)
    .join('');
}

function valueText(value: unknown): string {
  if (value instanceof Error) return JSON.stringify(value.message);
  return typeof value === 'string' ? value : (JSON.stringify(value) ?? 'undefined');
}
