import { DRILL_PLACES } from '../../protocol/api/drill-report.ts';
import type { DrillsView } from '../../protocol/api/drill-routes.ts';
import { labelled, type MetricSeries, one } from '../../protocol/api/metric-series.ts';
import type { PublishedView } from '../../protocol/api/view.ts';

type Series = MetricSeries<PublishedView>;
type Result = NonNullable<DrillsView['latest']>[number];

export const DRILL_SERIES: readonly Series[] = [
  one('gauge', 'drill_running', '1 while a drill is running on the cluster itself.', ({ drills }) =>
    Number(drills?.running != null),
  ),
  forEachDrill('drill_failed', '1 if the last run of this drill failed. Aborted runs do not count.', (last) =>
    Number(last.outcome === 'failed'),
  ),
  forEachDrill(
    'drill_timestamp_seconds',
    'Unix time at which the last run of this drill started. Aborted runs do not count.',
    (last) => last.startedAtMs / 1000,
  ),
  labelled(
    'gauge',
    'last_drill_timestamp_seconds',
    'Unix time at which the last drill started that passed or failed, or 0 if there is none.',
    ['place'],
    ({ drills }) => {
      const latest = drills?.latest ?? null;
      if (latest === null) return [];
      return DRILL_PLACES.map((place) => {
        const times = latest.filter((last) => last.place === place).map((last) => last.startedAtMs);
        return [{ place }, Math.max(0, ...times) / 1000];
      });
    },
  ),
];

function forEachDrill(name: string, help: string, value: (last: Result) => number): Series {
  return labelled('gauge', name, help, ['drill', 'place'], ({ drills }: PublishedView) =>
    (drills?.latest ?? []).map((last) => [{ drill: last.name, place: last.place }, value(last)]),
  );
}
