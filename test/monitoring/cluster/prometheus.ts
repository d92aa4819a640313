import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { PHASE_MS_MAX } from '../../production/trial.ts';
import { freePorts, until } from '../../wait.ts';
import { textOf } from '../shipped-files.ts';

export type Labels = Readonly<Record<string, string>>;
interface Series {
  readonly metric: Labels;
  readonly value?: readonly [number, string];
  readonly values?: readonly (readonly [number, string])[];
}

/** A Prometheus with the shipped files. It scrapes often, and every alert fires as soon as its condition holds. */
export interface Prometheus {
  query(expression: string): Promise<readonly Series[]>;
  /** Waits until the expression returns something. */
  awaitResult(expression: string): Promise<readonly Series[]>;
  /** Waits until exactly these alerts fire. See {@link nameOf}. */
  awaitAlerts(...names: readonly string[]): Promise<void>;
  /** For each alert since that time, the most seconds in a row for which it fired. */
  streaksSince(wallMs: number): Promise<Readonly<Record<string, number>>>;
  /** Waits until exactly these members are targets, and are scraped. */
  awaitTargets(addresses: readonly string[]): Promise<void>;
}

/** A busy test machine may really have a slow disk. A cluster that has had no drill is never called safe. */
export const ALERTS = 'ALERTS{alertname!~"EtcdMesos(SlowDisk|DataNotSafe)"}';

/** Such as `NoQuorum`, `MemberDown etcd-0` or `Blocked update-waits`. */
export const nameOf = ({ alertname = '', slot, code }: Labels): string =>
  [alertname.replace('EtcdMesos', ''), slot ?? code].join(' ').trim();

/** @param memberJob further settings for the job that scrapes the members */
export async function startPrometheus(
  schedulers: readonly string[],
  memberJob: object = {},
): Promise<Prometheus> {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-prometheus-'));
  const rules = textOf('monitoring/alerts.yml')
    .replaceAll(/ for: \w+/g, ' for: 0s')
    .replace('interval: 15s', 'interval: 1s')
    .replace('offset 2m', 'offset 10s');
  writeFileSync(join(directory, 'alerts.yml'), rules);
  writeFileSync(join(directory, 'prometheus.yml'), JSON.stringify(configOf(schedulers, memberJob)));
  const [port] = await freePorts(1);
  const child = spawn(
    'prometheus',
    ['--config.file=prometheus.yml', '--storage.tsdb.path=data', `--web.listen-address=127.0.0.1:${port}`],
    {
      cwd: directory,
      stdio: 'ignore',
    },
  );
  const closed = once(child, 'close');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await closed;
    rmSync(directory, { recursive: true });
  });

  const query: Prometheus['query'] = async (expression) => {
    const response = await fetch(
      `http://127.0.0.1:${port}/api/v1/query?query=${encodeURIComponent(expression)}`,
    );
    const answer = (await response.json()) as { error?: string; data: { result: Series[] } };
    expect(answer.error).toBeUndefined();
    return answer.data.result;
  };
  const awaitEqual = async (
    wanted: readonly string[],
    read: () => Promise<readonly string[]>,
  ): Promise<void> => {
    await until(`[${wanted.join(', ')}]`, PHASE_MS_MAX, async () => {
      const found = (await read()).toSorted().join(', ');
      if (found !== wanted.toSorted().join(', ')) throw new Error(`found [${found}]`);
      return true;
    });
  };
  const prometheus: Prometheus = {
    query,
    awaitResult: async (expression) =>
      await until(expression, PHASE_MS_MAX, async () => {
        const result = await query(expression);
        return result.length > 0 && result;
      }),
    awaitAlerts: async (...names) =>
      await awaitEqual(names, async () => (await query(ALERTS)).map(({ metric }) => nameOf(metric))),
    awaitTargets: async (addresses) =>
      await awaitEqual(
        addresses.map((address) => `${address} 1`),
        async () =>
          (await query('up{slot!=""}')).map(({ metric, value }) => `${metric['instance']} ${value?.[1]}`),
      ),
    async streaksSince(wallMs) {
      // A subquery has a point at each second at which the alert was firing.
      const series = await query(`${ALERTS}[${Date.now() - wallMs}ms:1s]`);
      return Object.fromEntries(
        series.map(({ metric, values = [] }) => [nameOf(metric), longestRun(values)]),
      );
    },
  };
  await prometheus.awaitResult('etcd_mesos:generation');
  return prometheus;
}

function longestRun(points: NonNullable<Series['values']>): number {
  let run = 0;
  const runs = points.map(([second], at) => (run = points[at - 1]?.[0] === second - 1 ? run + 1 : 1));
  return Math.max(...runs);
}

function configOf(schedulers: readonly string[], memberJob: object): object {
  type Job = { readonly http_sd_configs: readonly [{ readonly url: string }] };
  const config = parse(textOf('monitoring/prometheus.yml')) as { scrape_configs: readonly [object, Job] };
  const [own, members] = config.scrape_configs;
  const { pathname } = new URL(members.http_sd_configs[0].url);
  return {
    ...config,
    global: { scrape_interval: '2s' },
    scrape_configs: [
      { ...own, static_configs: [{ targets: schedulers.map((url) => new URL(url).host) }] },
      {
        ...members,
        ...memberJob,
        http_sd_configs: schedulers.map((url) => ({ url: url + pathname, refresh_interval: '2s' })),
      },
    ],
  };
}
