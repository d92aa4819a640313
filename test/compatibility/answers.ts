import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { PROGRAM } from '../built-program.ts';

/* Records the CLI output and API responses of a build, so that two releases can be compared. */

const RESPONSE_MS_MAX = 120_000;

interface Answer {
  /** HTTP status or exit code. */
  readonly status: number;
  /** The body of the response, or what the command printed into a pipe. */
  readonly text: string;
}
export interface Answers {
  /** The responses, keyed by `GET /path` or by command line. */
  readonly answers: ReadonlyMap<string, Answer>;
  /** Names and types of the metrics. */
  readonly metrics: readonly string[];
}

/** Commands that leave the cluster as it is. `ARCHIVE` names the archive, and the others get the scheduler's URL. */
const HARMLESS_COMMANDS = [
  'status',
  'status --json',
  'endpoints',
  'endpoints client',
  'endpoints peer',
  'endpoints etcd-servers',
  'pod list',
  'pod list --json',
  'pod status',
  'pod status --json',
  'pod info etcd-0',
  'plan list',
  'plan show deploy',
  'plan resume recovery',
  'scale 3',
  'scale 4',
  'space',
  'space --json',
  'alarm list',
  'debug offers --json',
  'recovery list',
  'recovery list --json',
  'backup now',
  'backup now --json',
  'backup status --json',
  'backup list ARCHIVE',
  'backup list --json ARCHIVE',
];

/** What prints addresses or names for other programs to use. Its output must stay the same, byte for byte. */
const EXACT = /^(endpoints|GET \/v1\/endpoints|GET \/members|pod list)/;

/** Commands that fail. `SCHEDULER` is replaced by a scheduler command whose master does not exist. */
const FAILING_COMMANDS = [
  'no-such-command',
  'status --no-such-option',
  'scale many',
  'restore --archive=/no/such/archive --data-dir=/no/such/directory',
  'backup list --archive=/no/such/archive',
  'scheduler',
  'SCHEDULER --artifact=checkout',
  'SCHEDULER --cluster-size=2',
  'SCHEDULER --etcd-binary=/no/such/etcd',
  'SCHEDULER --artifact-file=/no/such/tarball',
  'SCHEDULER --state-dir=/dev/null',
];

/** The exit code of each of {@link FAILING_COMMANDS}. */
export async function exitCodes(program: string): Promise<Readonly<Record<string, number>>> {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-exit-codes-'));
  const noMaster = createServer((_, response) => response.writeHead(404).end()).listen(0, '127.0.0.1');
  await once(noMaster, 'listening');
  const { port } = noMaster.address() as AddressInfo;
  const schedulerOptions = `--listen=127.0.0.1 --port=0 --master=127.0.0.1:${port} --master-timeout=1s`;
  const codes: Record<string, number> = {};
  try {
    for (const line of FAILING_COMMANDS) {
      const state = line.includes('--state-dir') ? '' : ` --state-dir=${directory}/state`;
      codes[line] = (
        await run(program, line.replace('SCHEDULER', `scheduler ${schedulerOptions}${state}`))
      ).status;
    }
  } finally {
    noMaster.closeAllConnections();
    noMaster.close();
    rmSync(directory, { recursive: true, force: true });
  }
  return codes;
}

/** Fetches every GET route of the scheduler at `url`, and runs `program`'s commands against that scheduler. */
export async function observeApi(url: string, program: string, archive: string): Promise<Answers> {
  const { routes } = (await (await fetch(url)).json()) as {
    readonly routes: readonly { readonly method: string; readonly path: string }[];
  };
  const tokenFile = await findTokenFile(url);
  const headers =
    tokenFile === null ? {} : { authorization: `Bearer ${readFileSync(tokenFile, 'utf8').trim()}` };
  // Today's commands find the token by themselves.
  const variables = tokenFile === null || program === PROGRAM ? {} : { ETCD_MESOS_TOKEN_FILE: tokenFile };

  const answers = new Map<string, Answer>();
  for (const { path } of routes.filter(({ method }) => method === 'GET')) {
    const filled = path.replace(':plan', 'deploy').replace(':slot', 'etcd-0').replace(':name', 'client');
    const response = await fetch(`${url}${filled}`, {
      headers,
      signal: AbortSignal.timeout(RESPONSE_MS_MAX),
    });
    answers.set(`GET ${path}`, { status: response.status, text: await response.text() });
  }
  for (const line of HARMLESS_COMMANDS) {
    const whole = line.includes('ARCHIVE')
      ? line.replace('ARCHIVE', `--archive=${archive}`)
      : `${line} --scheduler=${url}`;
    // The changelog tells a script that reads the text of `status` to add this.
    const verbose = line === 'status' && program === PROGRAM ? ' --verbose' : '';
    answers.set(line, await run(program, whole + verbose, variables));
  }
  const metrics = await (await fetch(`${url}/v1/metrics/prometheus`)).text();
  return { answers, metrics: metrics.split('\n').filter((line) => line.startsWith('# TYPE')) };
}

/** The changelog tells scripts and earlier commands to pass a token. Resolves with `null` for a release that has none. */
async function findTokenFile(url: string): Promise<string | null> {
  const response = await fetch(`${url}/v1/token-file`);
  if (!response.ok) return null;

  const { file } = (await response.json()) as { readonly file: string };
  return file;
}

/**
 * Checks that every response has the same status. JSON must keep its fields and their types, and text its lines. More
 * fields, lines and columns are allowed.
 */
export function expectCompatible(before: Answers, now: Answers): void {
  for (const [request, { status, text }] of before.answers) {
    const { status: statusNow, text: textNow = '' } = now.answers.get(request) ?? {};
    expect.soft(statusNow, request).toBe(status);
    const json = jsonOf(text);
    if (json !== undefined) expect.soft(missingFields(json, jsonOf(textNow)), request).toEqual([]);
    else if (EXACT.test(request)) expect.soft(textNow, request).toBe(text);
    else if (!request.includes('/metrics'))
      expect.soft(missingLines(text, textNow), `${request} printed:\n${textNow}`).toEqual([]);
  }
  expect(now.metrics).toEqual(expect.arrayContaining([...before.metrics]));
}

/** A word with a digit or a slash, a size, a role, or the rest of a line that tells of the latest event. */
const VALUE = /(?<=^ {2}(last \w+|log:) ).*|\S*[\d/]\S*( [KMG]?i?B)?|\b(leader|voter)\b/g;

/** Lists the lines of `before` that begin no line of `now`, apart from their values. */
function missingLines(before: string, now: string): readonly string[] {
  const shapesOf = (text: string): readonly string[] =>
    text.split('\n').map((line) => line.replace(VALUE, '#').replace(/\s+/g, ' ').trim());
  const shapes = shapesOf(now);
  return shapesOf(before).filter((shape) => !shapes.some((other) => other.startsWith(shape)));
}

/** Lists the fields of `before` that `now` lacks or has with another type. Empty arrays and `null` values are skipped. */
function missingFields(before: unknown, now: unknown, path = ''): readonly string[] {
  if (Array.isArray(before) && Array.isArray(now)) {
    return before.length > 0 && now.length > 0 ? missingFields(before[0], now[0], `${path}[]`) : [];
  }
  // The keys inside each counter depend on which events have occurred, so they are not compared.
  if (before === null || now === null || /^\.counters\./.test(path)) return [];
  // The diagnostics list only the options that have a value. surface.test.ts compares the names of all.
  if (path === '.options') return [];
  if (typeof before !== typeof now || Array.isArray(before) !== Array.isArray(now)) return [path];
  if (!isObject(before) || !isObject(now)) return [];
  return Object.entries(before).flatMap(([name, inner]) =>
    name in now ? missingFields(inner, now[name], `${path}.${name}`) : [`${path}.${name}`],
  );
}

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

async function run(program: string, line: string, variables = {}): Promise<Answer> {
  return await new Promise((resolve, reject) => {
    const options = {
      timeout: RESPONSE_MS_MAX,
      killSignal: 'SIGKILL',
      env: { PATH: process.env['PATH'] ?? '', ...variables },
    } as const;
    execFile(process.execPath, [program, ...line.split(' ')], options, (error, stdout) => {
      if (error === null) resolve({ status: 0, text: stdout });
      else if (typeof error.code === 'number') resolve({ status: error.code, text: stdout });
      else reject(error);
    });
  });
}

/** Returns `undefined` if the text is not JSON. */
function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
