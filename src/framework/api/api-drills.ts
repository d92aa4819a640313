import type * as z from 'zod';
import { hintOf } from '../../base/errors.ts';
import { command, sentences } from '../../base/message.ts';
import { StateStoreError } from '../../base/ports.ts';
import { excerpt } from '../../base/printable-text.ts';
import { drillReportSchema } from '../../protocol/api/drill-report.ts';
import {
  type DrillSettings,
  faultRequestSchema,
  heartbeatSchema,
  openDrillSchema,
} from '../../protocol/api/drill-routes.ts';
import { DrillReportError, type Drills } from '../drills/drill-keeper.ts';
import { type CommandSource, operatorOf, submitAndRespond } from './api-commands.ts';
import { withBody } from './api-requests.ts';
import { type ApiContext, type ApiRoute, change, json, NOT_READY, problem, status } from './api-routes.ts';

export interface KnownDrills extends Drills {
  readonly settings: DrillSettings | undefined;
}

export interface DrillSource extends CommandSource {
  /** Returns `null` until the scheduler has completed its first pass. */
  readonly drills?: () => KnownDrills | null;
}

type Answer = Response | Promise<Response>;

/** With this limit, the whole history fits into a response that the CLI accepts. */
const REPORT_BYTES_MAX = 24 * 1024;
const LIST_HINT = sentences`Run ${command('drill history')} to see the drills.`;

export function drillRoutes(source: DrillSource): readonly ApiRoute[] {
  const withDrills = (handler: (context: ApiContext, drills: KnownDrills) => Answer): ApiRoute['handler'] => {
    return async (context) => {
      const drills = source.drills?.() ?? null;
      if (drills === null) return problem(context, 503, NOT_READY, 'Try again in a moment.');
      try {
        return await handler(context, drills);
      } catch (error) {
        if (error instanceof DrillReportError) return problem(context, 409, error.message, LIST_HINT);
        if (!(error instanceof StateStoreError)) throw error;
        return problem(context, 503, error.message, hintOf(error, 'Try again in a moment.'));
      }
    };
  };
  const withDrillBody = <T>(
    schema: z.ZodType<T>,
    example: string,
    handler: (context: ApiContext, body: T, drills: KnownDrills) => Answer,
  ): ApiRoute['handler'] =>
    withDrills((context, drills) =>
      withBody(schema, example, (_, body) => handler(context, body, drills))(context),
    );
  return [
    status(
      '/v1/drills',
      'the reports of the most recent drills, oldest first',
      withDrills(async (context, drills) => json(context, { reports: await drills.history() })),
    ),
    change(
      '/v1/drills',
      'store the report of a drill; this finishes a drill on the running cluster',
      withDrillBody(drillReportSchema, 'a report from `drill show --json`', storeReport),
    ),
    status('/v1/drills/:id', 'the report of one drill', withDrills(showReport)),
    status(
      '/v1/state/drill-settings',
      'the tuning, timeouts and archive location that a drill on a drill cluster goes by',
      withDrills((context, { settings }) => json(context, settings ?? null)),
    ),
    change(
      '/v1/live-drill/open',
      'begin a drill on the running cluster; breaks nothing yet',
      withDrillBody(openDrillSchema, '{"id": "tuesday", "name": "kill-leader"}', (context, body) =>
        submitAndRespond(context, source, { kind: 'drill', verb: 'open', ...body, by: operatorOf(context) }),
      ),
    ),
    change(
      '/v1/live-drill/break',
      'break one member for the open drill',
      withDrillBody(faultRequestSchema, '{"id": "tuesday", "slot": "etcd-1"}', (context, body) =>
        submitAndRespond(context, source, { kind: 'drill', verb: 'break', ...body, by: operatorOf(context) }),
      ),
    ),
    routine(
      '/v1/live-drill/heartbeat',
      'keep the open drill going, and learn whether it has ended',
      withDrillBody(
        heartbeatSchema,
        '{"id": "tuesday", "pauseMs": 20}',
        async (context, { id, pauseMs }, drills) => {
          const answer = await drills.hear(id, pauseMs);
          return answer === null ? noSuchDrill(context, id) : json(context, answer);
        },
      ),
    ),
    change('/v1/live-drill/abort', 'end the drill on the running cluster', (context) =>
      submitAndRespond(context, source, { kind: 'drill', verb: 'abort', by: operatorOf(context) }),
    ),
  ];
}

function routine(...route: Parameters<typeof change>): ApiRoute {
  return { ...change(...route), isRoutine: true };
}

async function showReport(context: ApiContext, drills: Drills): Promise<Response> {
  const id = context.req.param('id') ?? '';
  const report = (await drills.history()).find((one) => one.id === id);
  return report === undefined ? noSuchDrill(context, id) : json(context, report);
}

async function storeReport(
  context: ApiContext,
  report: z.infer<typeof drillReportSchema>,
  drills: Drills,
): Promise<Response> {
  if (Buffer.byteLength(JSON.stringify(report)) > REPORT_BYTES_MAX) {
    return problem(
      context,
      413,
      `the report is larger than ${REPORT_BYTES_MAX} bytes`,
      'Nothing was stored.',
    );
  }
  await drills.report(report);
  return json(context, { outcome: 'done', message: `stored the report ${report.id}` });
}

function noSuchDrill(context: ApiContext, id: string): Response {
  return problem(context, 404, `there is no drill ${excerpt(id)}`, LIST_HINT);
}
