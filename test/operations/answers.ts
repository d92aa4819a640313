import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';

/* Records the CLI output and API responses of a build, so that two releases can be compared. */

const RESPONSE_MS_MAX = 120_000;

interface Answer {
  /** HTTP status or exit code. */
  readonly status: number;
  /** The parsed response, or `null` if it is not JSON. */
  readonly json: unknown;
}
export interface Answers {
  /** The responses, keyed by `GET /path` or by command line. */
  readonly answers: ReadonlyMap<string, Answer>;
  /** Names and types of the metrics. */
  readonly metrics: readonly string[];
}

/** Commands without side effects. Each command is read-only, a no-op, or rejected by the scheduler. */
const HARMLESS_COMMANDS = [
  'status --json',
  'endpoints',
  'endpoints etcd-servers',
  'pod list --json',
  'pod status --json',
  'pod info etcd-0',
  'plan list',
  'plan show deploy',
  'plan resume recovery',
  'scale 3',
  'scale 4',
  'debug offers --json',
  'backup status --json',
];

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
export async function observeApi(url: string, program: string): Promise<Answers> {
  const { routes } = (await (await fetch(url)).json()) as {
    readonly routes: readonly { readonly method: string; readonly path: string }[];
  };
  const answers = new Map<string, Answer>();
  for (const { path } of routes.filter(({ method }) => method === 'GET')) {
    const filled = path.replace(':plan', 'deploy').replace(':slot', 'etcd-0').replace(':name', 'client');
    const response = await fetch(`${url}${filled}`, { signal: AbortSignal.timeout(RESPONSE_MS_MAX) });
    answers.set(`GET ${path}`, { status: response.status, json: jsonOf(await response.text()) });
  }
  for (const line of HARMLESS_COMMANDS) answers.set(line, await run(program, `${line} --scheduler=${url}`));
  const metrics = await (await fetch(`${url}/v1/metrics/prometheus`)).text();
  return { answers, metrics: metrics.split('\n').filter((line) => line.startsWith('# TYPE')) };
}

/** Checks that every response still has the same status and all its fields. Additional fields are allowed. */
export function expectCompatible(before: Answers, now: Answers): void {
  for (const [request, { status, json }] of before.answers) {
    const answer = now.answers.get(request);
    expect(answer?.status, request).toBe(status);
    expect(missingFields(json, answer?.json), request).toEqual([]);
  }
  expect(now.metrics).toEqual(expect.arrayContaining([...before.metrics]));
}

/** Lists the fields of `before` that are missing from `now`. Empty arrays and `null` values are skipped. */
function missingFields(before: unknown, now: unknown, path = ''): readonly string[] {
  if (Array.isArray(before) && Array.isArray(now)) {
    return before.length > 0 && now.length > 0 ? missingFields(before[0], now[0], `${path}[]`) : [];
  }
  // The keys inside each counter depend on which events have occurred, so they are not compared.
  if (!isObject(before) || now === null || /^\.counters\./.test(path)) return [];
  if (!isObject(now)) return [path];
  return Object.entries(before).flatMap(([name, inner]) =>
    name in now ? missingFields(inner, now[name], `${path}.${name}`) : [`${path}.${name}`],
  );
}

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

async function run(program: string, line: string): Promise<Answer> {
  return await new Promise((resolve, reject) => {
    const options = {
      timeout: RESPONSE_MS_MAX,
      killSignal: 'SIGKILL',
      env: { PATH: process.env['PATH'] ?? '' },
    } as const;
    execFile(process.execPath, [program, ...line.split(' ')], options, (error, stdout) => {
      if (error === null) resolve({ status: 0, json: jsonOf(stdout) });
      else if (typeof error.code === 'number') resolve({ status: error.code, json: jsonOf(stdout) });
      else reject(error);
    });
  });
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
