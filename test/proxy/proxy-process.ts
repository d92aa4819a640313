import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { ProxyStatus } from '../../src/protocol/api/proxy-status.ts';
import { readProxyStatus } from '../../src/runtime/proxy/read-proxy-status.ts';
import { PROGRAM } from '../built-program.ts';
import type { Cleanup } from '../cleanups.ts';
import { spawnInOwnSession } from '../own-session.ts';
import { freePorts, GiveUp, until } from '../wait.ts';

/** The timeout for each step. The value allows for a busy machine. */
export const STEP_MS_MAX = 120_000;

export interface ProxyProcess {
  readonly pid: number;
  /** The first client URL. */
  readonly url: string;
  readonly port: number;
  readonly statusUrl: string;
  /** What it has logged so far. */
  readonly lines: readonly string[];
  status(): Promise<ProxyStatus>;
  /** Polls the status until the condition holds. */
  awaitStatus(what: string, condition: (status: ProxyStatus) => boolean): Promise<ProxyStatus>;
  /** Waits until exactly these client URLs are served. */
  awaitServing(urls: readonly string[]): Promise<ProxyStatus>;
  /** Returns the exit code. */
  end(signal: NodeJS.Signals): Promise<number | null>;
}

export function temporaryDirectory(context: Cleanup): string {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-proxy-'));
  context.onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/**
 * Starts `etcd-mesos proxy` on free ports with a temporary directory, unless `args` say otherwise.
 * @param launcher a command that replaces itself with the proxy
 */
export async function startProxy(
  context: Cleanup,
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  launcher: readonly string[] = [],
  entry = PROGRAM,
): Promise<ProxyProcess> {
  const env = {
    ETCD_MESOS_LISTEN_CLIENT_URLS: '127.0.0.1:0',
    ETCD_MESOS_DATA_DIR: temporaryDirectory(context),
    ...environment,
  };
  const child = spawnInOwnSession([...launcher, process.execPath, entry, 'proxy', ...args], env);
  const closed = once(child, 'close');
  const lines: string[] = [];
  for (const input of [child.stdout, child.stderr])
    createInterface({ input }).on('line', (line) => lines.push(line));
  const end: ProxyProcess['end'] = async (signal) => {
    child.kill(signal);
    await closed;
    return child.exitCode;
  };
  context.onTestFinished(async ({ task }) => {
    await end('SIGKILL');
    if (task.result?.state === 'fail') console.log(lines.slice(-60).join('\n'));
  });
  const assertRunning = (): void => {
    if (child.exitCode !== null) throw new GiveUp(`the proxy exited with ${child.exitCode}`);
  };
  const listening = await until('the proxy to listen', STEP_MS_MAX, () => {
    assertRunning();
    return lines.find((line) => line.includes('"proxy listens"'));
  });
  const {
    urls: [url = ''],
    statusUrl,
  } = JSON.parse(listening) as { urls: string[]; statusUrl: string };
  const status = () => readProxyStatus(statusUrl);
  const awaitStatus: ProxyProcess['awaitStatus'] = (what, condition) =>
    until(what, STEP_MS_MAX, async () => {
      assertRunning();
      const current = await status();
      if (condition(current)) return current;
      throw new Error(JSON.stringify(current));
    });
  const awaitServing: ProxyProcess['awaitServing'] = (urls) =>
    awaitStatus(`the proxy to serve ${urls.join()}`, ({ members }) => {
      const serving = members.filter(({ state }) => state === 'serving').map(({ client }) => client);
      return serving.toSorted().join() === urls.toSorted().join();
    });
  return {
    pid: child.pid ?? 0,
    url,
    port: Number(new URL(url).port),
    statusUrl,
    lines,
    status,
    awaitStatus,
    awaitServing,
    end,
  };
}

/** Starts a proxy as the README does. Nothing listens at its DNS server, so that no query leaves the machine. */
export async function startProxyByName(
  context: Cleanup,
  name: string,
  args: readonly string[],
): Promise<ProxyProcess> {
  const [port] = await freePorts(1);
  return await startProxy(context, [`--framework-name=${name}`, ...args], {
    ETCD_MESOS_DNS_SERVERS: `127.0.0.1:${port}`,
  });
}
