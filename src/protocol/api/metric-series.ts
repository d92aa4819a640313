import { Counter, Gauge, Registry } from 'prom-client';

/* Computes Prometheus metrics from a status document, so that the metrics and the status always agree. */

export const METRIC_PREFIX = 'etcd_mesos_';

export type Sample = readonly [labels: Readonly<Record<string, string>>, value: number];
export interface MetricSeries<Status> {
  /** The name without {@link METRIC_PREFIX}. */
  readonly name: string;
  readonly help: string;
  readonly type: 'gauge' | 'counter';
  readonly labels: readonly string[];
  readonly samples: (status: Status) => readonly Sample[];
}

export interface MetricRegistry<Status> {
  /** Other modules may register additional metrics here, such as process metrics. */
  readonly registry: Registry;
  /** Renders the metrics in the Prometheus text format. */
  render(status: Status | null): Promise<string>;
  readonly contentType: string;
}

export function createRegistry<Status>(all: readonly MetricSeries<Status>[]): MetricRegistry<Status> {
  const registry = new Registry();
  const instruments = all.map(({ name, help, type, labels, samples }) => {
    const configuration = {
      name: METRIC_PREFIX + name,
      help,
      labelNames: [...labels],
      registers: [registry],
    };
    return { samples, instrument: type === 'gauge' ? new Gauge(configuration) : new Counter(configuration) };
  });
  return {
    registry,
    contentType: registry.contentType,
    async render(status) {
      for (const { samples, instrument } of instruments) {
        instrument.reset();
        for (const [labels, value] of status === null ? [] : samples(status))
          instrument.inc({ ...labels }, value);
      }
      return await registry.metrics();
    },
  };
}

export function one<Status>(
  type: MetricSeries<Status>['type'],
  name: string,
  help: string,
  value: (status: Status) => number,
): MetricSeries<Status> {
  return { name, help, type, labels: [], samples: (status) => [[{}, value(status)]] };
}

export function labelled<Status>(
  type: MetricSeries<Status>['type'],
  name: string,
  help: string,
  labels: readonly string[],
  samples: MetricSeries<Status>['samples'],
): MetricSeries<Status> {
  return { name, help, type, labels, samples };
}

export function countByCode(problems: readonly { readonly code: string }[]): readonly Sample[] {
  return [...Map.groupBy(problems, ({ code }) => code)].map(([code, all]) => [{ code }, all.length]);
}

export const secondsOf = (wallMs: number | undefined): number => (wallMs ?? 0) / 1000;
