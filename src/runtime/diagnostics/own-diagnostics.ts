import { arch, release, type } from 'node:os';
import { jsonOf, readBody } from '../../base/body.ts';
import { BUILD_ID, VERSION } from '../../base/build.ts';
import { describeError } from '../../base/errors.ts';
import type { HttpTransport } from '../../base/ports.ts';
import { type Diagnostics, shareableStatusSchema } from '../../protocol/api/diagnostics.ts';
import {
  OPTION_KEYS,
  type OptionKey,
  optionSpec,
  type SchedulerOptions,
} from '../../protocol/options/options.ts';
import { type MemberLogs, memberLogsSchema, OMITTED, shareableOwnLog } from '../../protocol/shareable-log.ts';
import type { MemberAddress } from '../direct/find-members.ts';
import type { Connector } from '../http/connector.ts';

export const SCHEDULER_LOG_LINES = 1_000;
/** All members are asked at once. This leaves the scheduler time to answer the command. */
const MEMBER_TIMEOUT_MS = 5_000;
const MEMBER_LOG_BYTES_MAX = 1024 * 1024;

/** The options whose values are shown. An address, a path or an option of a new kind may hold a secret. */
const SHOWN_KINDS = ['integer', 'number', 'duration', 'size', 'choice', 'schedule', 'constraints'];
const SHOWN_TEXTS: readonly OptionKey[] = [
  'frameworkName',
  'role',
  'preReservedRole',
  'groupRole',
  'user',
  'listen',
  'hostname',
  'artifactSha256',
  'artifactEtcdVersion',
  'archiveS3Region',
];

export function ownVersions(): Diagnostics['versions'] {
  return {
    'etcd-mesos': `${VERSION}+${BUILD_ID}`,
    node: process.version,
    system: `${type()} ${release()} ${arch()}`,
  };
}

export interface DiagnosticsSources {
  readonly options: SchedulerOptions;
  readonly logLines: readonly string[];
  readonly members: readonly (Omit<MemberAddress, 'seat'> & { readonly pin?: string | undefined })[];
  readonly connector: Connector;
}

/** Describes this process and asks the supervisors. Their failures are listed in `missing`. */
export async function collectDiagnostics(sources: DiagnosticsSources): Promise<Diagnostics> {
  const { options, logLines, connector } = sources;
  const missing: Diagnostics['missing'] = [];
  const members = sources.members.map(async ({ slot, hostname, url, pin }) => {
    const ask = async <T>(what: string, read: (url: string, signal: AbortSignal) => Promise<T>) => {
      const signal = AbortSignal.timeout(MEMBER_TIMEOUT_MS);
      try {
        if (url === null) throw new Error('its address is not known');
        return await read(url, signal);
      } catch (error) {
        const problem = signal.aborted
          ? `no response in ${MEMBER_TIMEOUT_MS / 1000} s`
          : describeError(error);
        missing.push({ part: `${what} of ${slot ?? 'the member'} on ${hostname}`, problem });
        return null;
      }
    };
    const [status, logs] = await Promise.all([
      ask('status', async (base, signal) =>
        shareableStatusSchema.parse(await connector.members.status(base, null, signal, pin)),
      ),
      ask('logs', (base, signal) => fetchLogs(connector.supervisor(pin), base, signal)),
    ]);
    return { slot, hostname, status, logs };
  });
  return {
    versions: ownVersions(),
    options: shareableOptions(options),
    log: shareableOwnLog(logLines),
    members: await Promise.all(members),
    missing,
  };
}

async function fetchLogs(http: HttpTransport, url: string, signal: AbortSignal): Promise<MemberLogs> {
  const { status, body } = await http.request({ method: 'GET', url: `${url}/v1/log`, headers: {}, signal });
  const logs = memberLogsSchema.safeParse(jsonOf((await readBody(body, MEMBER_LOG_BYTES_MAX)).text));
  if (logs.success) return logs.data;
  throw new Error(`${url} sent no logs (status ${status})`);
}

function shareableOptions(options: SchedulerOptions): Diagnostics['options'] {
  return Object.fromEntries(
    OPTION_KEYS.filter((key) => options[key] !== null).map((key) => {
      const { name, kind } = optionSpec(key);
      const isShown = SHOWN_KINDS.includes(kind.name) || SHOWN_TEXTS.includes(key);
      return [name, isShown ? kind.format(options[key]) : OMITTED];
    }),
  );
}
