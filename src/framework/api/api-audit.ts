import { jsonOf } from '../../base/body.ts';
import { DAY_MS } from '../../base/duration.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { OPERATOR_HEADER } from '../../protocol/api/answers.ts';
import { type ApiContext, type ApiRoute, json, restricted } from './api-routes.ts';

/** One request. It never contains a body, a token or a parameter that the route does not define. */
export interface AuditEntry {
  readonly request: string;
  /** The HTTP status of the response. */
  readonly status: number;
  /** The name of the token, or `null` if the request had no valid token. */
  readonly caller: string | null;
  /** Where the connection came from, which can be a standby or the Admin Router. */
  readonly address: string | null;
  /** The addresses that standbys and proxies report. Not verified. */
  readonly forwardedFor: string | undefined;
  /** The name that the client gives. Not verified. */
  readonly operator: string | undefined;
  readonly details?: object | undefined;
}

/**
 * `routine`: reads, and refusals of a valid token. `bulk`: the same, but its repetitions are left out. `stranger`:
 * refusals of a caller without a valid token.
 */
export type Audit = (entry: AuditEntry, kind: 'change' | 'routine' | 'bulk' | 'stranger') => void;

export const CLAIM_CHARS_MAX = 120;
const REQUEST_CHARS_MAX = 200;

export function auditEntryOf(context: ApiContext, status: number, query: readonly string[] = []): AuditEntry {
  const { pathname, searchParams } = new URL(context.req.url);
  const known = new URLSearchParams([...searchParams].filter(([name]) => query.includes(name)));
  return {
    request: `${context.req.method} ${pathname}${known.size === 0 ? '' : `?${known}`}`.slice(
      0,
      REQUEST_CHARS_MAX,
    ),
    status,
    caller: context.get('token')?.name ?? null,
    address: context.env.remoteAddress,
    // Keep the end, where the standby has added the address that it saw.
    forwardedFor: printable(context.req.header('x-forwarded-for'))?.slice(-CLAIM_CHARS_MAX),
    operator: claimIn(context, OPERATOR_HEADER),
    details: context.get('details'),
  };
}

/** Returns a header that the client can choose freely, in a form that is safe to store and print. */
export function claimIn(context: ApiContext, header: string): string | undefined {
  return printable(context.req.header(header))?.slice(0, CLAIM_CHARS_MAX);
}

const printable = (text: string | undefined): string | undefined =>
  text?.replace(/[^\x20-\x7e]/g, '').trim() || undefined;

/** How many different `routine` entries are stored in a day, and how many `stranger` entries. */
const DAILY_ENTRIES_MAX = 20;
/** How often a `bulk` entry that is repeated goes to the scheduler's log. */
const BULK_MS = 60_000;

/**
 * Writes every request to the scheduler's log, and every change to the stored audit log. The stored log is short, so
 * other requests are stored once a day and in limited number. Otherwise they would push the changes out.
 */
export function createAudit(parts: {
  readonly clock: Clock;
  readonly log: Logger;
  readonly append: (entry: string) => Promise<void>;
}): Audit {
  const { clock, log, append } = parts;
  let today = { day: 0, routine: new Set<string>(), stranger: new Set<string>() };
  let bulk = { minute: 0, logged: new Set<string>() };

  const isRepeated = (entry: AuditEntry): boolean => {
    const minute = Math.floor(clock.monotonicMs() / BULK_MS);
    if (minute !== bulk.minute) bulk = { minute, logged: new Set() };

    const key = JSON.stringify(entry);
    const wasLogged = bulk.logged.has(key);
    if (bulk.logged.size < DAILY_ENTRIES_MAX) bulk.logged.add(key);
    return wasLogged;
  };

  return (entry, kind) => {
    if (kind === 'bulk' && isRepeated(entry)) return;

    log.info('audit', { ...entry });
    const atMs = clock.wallMs();
    if (kind !== 'change') {
      const day = Math.floor(atMs / DAY_MS);
      if (day !== today.day) today = { day, routine: new Set(), stranger: new Set() };
      const [stored, key] = [kind === 'stranger' ? today.stranger : today.routine, JSON.stringify(entry)];
      if (stored.has(key) || stored.size >= DAILY_ENTRIES_MAX) return;
      stored.add(key);
    }
    append(JSON.stringify({ atMs, what: 'request', ...entry })).catch((error: unknown) =>
      log.warn('the audit log could not be written', { error: describeError(error) }),
    );
  };
}

export function auditRoute(read: () => Promise<readonly string[]> = () => Promise.resolve([])): ApiRoute {
  return restricted(
    'GET /v1/audit',
    'the audit log, oldest entry first: who asked for what, and what was refused',
    async (context) =>
      json(
        context,
        (await read()).map((entry) => jsonOf(entry) ?? entry),
      ),
  );
}
