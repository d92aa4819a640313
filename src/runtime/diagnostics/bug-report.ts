import { createReadStream } from 'node:fs';
import { stat, writeFile } from 'node:fs/promises';
import { readBody } from '../../base/body.ts';
import { CodedError, describeError } from '../../base/errors.ts';
import { printableJson } from '../../base/printable-text.ts';
import { DIAGNOSTICS_PATH, type Diagnostics, diagnosticsSchema } from '../../protocol/api/diagnostics.ts';
import { drillHistorySchema } from '../../protocol/api/drill-routes.ts';
import { recoveriesAnswerSchema } from '../../protocol/api/recoveries.ts';
import { timelineSchema } from '../../protocol/api/timeline.ts';
import { publishedViewSchema } from '../../protocol/api/view.ts';
import type { OptionInputs } from '../../protocol/options/option-reader.ts';
import { type ShareableLog, shareableOwnLog, shareableText } from '../../protocol/shareable-log.ts';
import { readDirectOptions } from '../direct/direct-status.ts';
import { findMembers } from '../direct/find-members.ts';
import { createConnector } from '../http/connector.ts';
import type { SchedulerClient } from '../http/scheduler-client.ts';
import { readTextFile } from '../machine/text-file.ts';
import { collectDiagnostics, ownVersions, SCHEDULER_LOG_LINES } from './own-diagnostics.ts';

/** The file for a bug report could not be written. */
export class BugReportError extends CodedError<'not-written'> {}

/** The options of a scheduler that is not running. */
type DirectInputs = Omit<OptionInputs, 'file'>;
type Missing = Diagnostics['missing'];
/** Each part passes through a schema, which drops every field that it does not list. */
type Parts = Readonly<Record<string, Promise<unknown>>>;

const LOG_BYTES_MAX = 1024 * 1024;

/** Writes all parts that can be had, and lists the others. Rejects with a {@link BugReportError} or an `OptionsError`. */
export async function writeBugReport(
  source: SchedulerClient | DirectInputs,
  { out, log }: { readonly out?: string; readonly log?: string },
): Promise<{ readonly file: string; readonly missing: Missing }> {
  const createdAt = new Date().toISOString();
  const file = out ?? `etcd-mesos-diagnostics-${createdAt.replace(/[-:]|\.\d+/g, '')}.json`;
  const missing: Missing = [];
  const withMissingNoted = ({ missing: own, ...rest }: Diagnostics): object => {
    missing.push(...own);
    return rest;
  };
  const parts: Parts = {
    ...('argv' in source
      ? { direct: Promise.resolve(withMissingNoted(await collectDirectly(source))) }
      : {
          ...publicParts(source),
          scheduler: source.read(DIAGNOSTICS_PATH, diagnosticsSchema).then(withMissingNoted),
        }),
    ...(log === undefined ? {} : { logFile: readLogFile(log) }),
  };
  const found = await Promise.all(
    Object.entries(parts).map(async ([part, content]) => [
      part,
      await content.catch((error: unknown) => {
        missing.push({ part, problem: error instanceof CodedError ? error.message : describeError(error) });
        return null;
      }),
    ]),
  );
  const report = { createdAt, versions: ownVersions(), missing, ...Object.fromEntries(found) } as unknown;
  const text = JSON.stringify(report, shareableValue, 2);
  await writeFile(file, `${printableJson(text)}\n`, { flag: 'wx', mode: 0o600 }).catch((cause: unknown) => {
    throw new BugReportError('not-written', `${file} cannot be written: ${describeError(cause)}`, {
      cause,
      hint: 'Name a new file in a writable directory with --out.',
    });
  });
  return { file, missing };
}

/** The audit log is left out, because it names the keys of an undo. So is the output of the operator's programs. */
function publicParts(api: SchedulerClient): Parts {
  return {
    status: api.read('/v1/view', publishedViewSchema.omit({ programOutputs: true })),
    timeline: api.read('/v1/timeline', timelineSchema),
    recoveries: api.read('/v1/recoveries', recoveriesAnswerSchema),
    drills: api.read('/v1/drills', drillHistorySchema),
    offers: api.offers(),
  };
}

async function collectDirectly(inputs: DirectInputs): Promise<Diagnostics> {
  const options = await readDirectOptions(inputs);
  const { sources, addresses, orderKey } = await findMembers(
    options,
    [],
    inputs.environment['MESOS_SANDBOX'],
  );
  const connector = createConnector({ orderKey: () => orderKey });
  const found = await collectDiagnostics({ options, logLines: [], members: addresses, connector });
  const failed = sources.filter((one) => one.failed || addresses.length === 0);
  const missing = failed.map(({ source, message }) => ({ part: `members from ${source}`, problem: message }));
  return { ...found, missing: [...missing, ...found.missing] };
}

async function readLogFile(file: string): Promise<ShareableLog> {
  const start = (await stat(file)).size - LOG_BYTES_MAX;
  const text =
    start > 0
      ? (await readBody(createReadStream(file, { start }), LOG_BYTES_MAX)).text
      : await readTextFile(file);
  const log = shareableOwnLog(text.trim().split('\n').slice(-SCHEDULER_LOG_LINES));
  if (log.some((entry) => 'event' in entry)) return log;
  throw new Error(`${file} does not end in log lines of a scheduler`);
}

function shareableValue(key: string, value: unknown): unknown {
  // Parts repeat their message in pieces, in which a quotation or a URL would not be recognised.
  if (key === 'parts' || key.endsWith('Parts')) return undefined;
  return typeof value === 'string' ? shareableText(value) : value;
}
