import { type DestinationStream, type Logger as PinoLogger, pino } from 'pino';
import { describeError } from '../../base/errors.ts';
import type { LogFields, Logger } from '../../base/ports.ts';
import { TOKEN_HEADER } from '../../protocol/api/token-header.ts';
import { isJournal, withPriority } from './journal.ts';
import { createLogOutput, type LostLines } from './log-output.ts';

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error', 'silent'] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/** Fields with these names are redacted, both at the top level and one level down. */
const SECRET_KEYS = [
  'token',
  'apiToken',
  TOKEN_HEADER,
  'authorization',
  'password',
  'secret',
  'privateKey',
  'private_key',
] as const;

/**
 * Creates a logger that writes one JSON object per line, with `time` (ISO 8601), `level`, the fields, and `event`.
 * Writes to a file are synchronous, so a crash loses no lines. Lines that cannot be written are counted.
 * @param options.stream the destination, stdout by default
 * @param options.onLine is also given each line
 */
export function createLogger(options: {
  level: LogLevel;
  stream?: DestinationStream;
  onLine?: (line: string) => void;
}): Logger {
  const settings = {
    level: options.level,
    base: null,
    messageKey: 'event',
    timestamp: () => `,"time":"${new Date().toISOString()}"`,
    formatters: { level: (label: string) => ({ level: label }) },
    redact: { paths: SECRET_KEYS.flatMap((key) => [key, `*.${key}`]), censor: '[redacted]' },
  };
  const hasPriorities = options.stream === undefined && isJournal(1);
  const format = (line: string): string => (hasPriorities ? withOwnPriority(line) : line);
  const stream = options.stream ?? createLogOutput(1, (lost) => format(lostLinesNotice(lost)));
  const write = (line: string): void => {
    options.onLine?.(line);
    stream.write(format(line));
  };
  return wrap(pino(settings, { write }));
}

function withOwnPriority(line: string): string {
  const [, level = 'info'] = /^\{"level":"(\w+)"/.exec(line) ?? [];
  return withPriority(line, level);
}

function lostLinesNotice({ count, problem }: LostLines): string {
  const line = {
    level: 'warn',
    time: new Date().toISOString(),
    lines: count,
    problem,
    event: 'log lines were lost',
  };
  return `${JSON.stringify(line)}\n`;
}

function wrap(logger: PinoLogger): Logger {
  return {
    debug: (event, fields) => logger.debug(loggableFields(fields), event),
    info: (event, fields) => logger.info(loggableFields(fields), event),
    warn: (event, fields) => logger.warn(loggableFields(fields), event),
    error: (event, fields) => logger.error(loggableFields(fields), event),
    child: (fields) => wrap(logger.child(loggableFields(fields))),
  };
}

/** Makes fields JSON-serializable. Errors become their message and code, and BigInts become strings. */
function loggableFields(fields: LogFields = {}): Record<string, unknown> {
  const result: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(fields)) {
    if (value instanceof Error) {
      result[key] = describeError(value);
      if ('code' in value) result[`${key}Code`] = value.code;
    } else {
      result[key] = typeof value === 'bigint' ? value.toString() : value;
    }
  }
  return result;
}
