import * as z from 'zod';
import { jsonOf } from '../base/body.ts';
import { hideCredentials } from '../base/hide-credentials.ts';
import { LAST_WORDS } from './released-sentences.ts';

/*
 * Reduces log lines to what may go into a bug report. Logs can hold keys, values and passwords, so a text is kept only
 * if its field is listed here. Numbers and booleans are always kept.
 */

export const shareableLogSchema = z.array(
  z.record(z.string(), z.union([z.string(), z.number(), z.boolean(), z.null()])),
);
export type ShareableLog = z.infer<typeof shareableLogSchema>;

/** The response to a supervisor's `GET /v1/log`. */
export const memberLogsSchema = z.object({ supervisor: shareableLogSchema, etcd: shareableLogSchema });
export type MemberLogs = z.infer<typeof memberLogsSchema>;

export const OMITTED = '(omitted)';
const TEXT_LENGTH_MAX = 500;

const namesIn = (text: string): ReadonlySet<string> => new Set(text.split(/\s+/));

/** `text`, `reason` and `problem` hold the sentences of the public status. `error` can quote anything. */
const OWN_FIELDS =
  namesIn(`time level event part text reason problem code errorCode version build node slot task
  order id outcome phase signal next dataProblem recovery revision from to call`);

/** etcd puts keys into `request`, `detail` and others, and may quote them in `error`. */
const ETCD_FIELDS = namesIn(`ts level logger caller took duration expected-duration exceeded-duration
  heartbeat-interval etcd-version cluster-version cluster-id local-member-id remote-peer-id peer-id`);

/** The Go packages whose `msg` never quotes data. The libraries gRPC and bbolt do quote it. */
const ETCD_PACKAGES = namesIn(`api apply auth backend embed etcdmain etcdserver fileutil lease membership mvcc
  osutil raft rafthttp read schema snap storage traceutil txn v3rpc version wal`);

/** Reduces the lines of a scheduler or a supervisor. */
export function shareableOwnLog(lines: readonly string[]): ShareableLog {
  return reduce(lines, (field) => OWN_FIELDS.has(field));
}

export function shareableEtcdLog(lines: readonly string[]): ShareableLog {
  return reduce(lines, (field, { logger, caller }) => {
    if (field !== 'msg') return ETCD_FIELDS.has(field);
    return logger === undefined ? ETCD_PACKAGES.has(String(caller).split('/')[0] ?? '') : logger === 'raft';
  });
}

const entrySchema = z.looseObject({ level: z.string() });

function reduce(
  lines: readonly string[],
  isShareable: (field: string, entry: Readonly<Record<string, unknown>>) => boolean,
): ShareableLog {
  return lines.map((line) => {
    const entry = entrySchema.safeParse(jsonOf(line)).data;
    if (entry === undefined) return { line: OMITTED };
    return Object.fromEntries(
      Object.entries(entry).map(([field, value]) => {
        if (typeof value === 'number' || typeof value === 'boolean' || value === null) return [field, value];
        const isKept = typeof value === 'string' && isShareable(field, entry);
        return [field, isKept ? shareableText(value).slice(0, TEXT_LENGTH_MAX) : OMITTED];
      }),
    );
  });
}

/** Removes what a sentence quotes from other programs: etcd's last words, and each URL's user, password and query. */
export function shareableText(text: string): string {
  return text.replace(LAST_WORDS, `$1${OMITTED}`).replace(/:\/\/\S+/g, hideCredentials);
}
