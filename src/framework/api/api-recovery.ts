import { CodedError, hintOf } from '../../base/errors.ts';
import { command, sentences } from '../../base/message.ts';
import { excerpt } from '../../base/printable-text.ts';
import {
  type RecoveriesAnswer,
  type RestorePreview,
  type RestoreQuery,
  recoverRequestSchema,
  restoreQuerySchema,
  restoreRequestSchema,
  withoutDeletedFiles,
} from '../../protocol/api/recoveries.ts';
import type { RecoveryReport } from '../../protocol/record/recovery.ts';
import { type CommandSource, operatorOf, submitAndRespond } from './api-commands.ts';
import { bodyOf, validated } from './api-requests.ts';
import { type ApiContext, type ApiRoute, json, problem, restricted, status, withView } from './api-routes.ts';

export interface RecoverySource extends CommandSource {
  /** The stored reports, oldest first. */
  readonly reports: () => Promise<readonly RecoveryReport[]>;
  /** Finds a restore target in the archive. Rejects with a `CodedError` if the target cannot be restored. */
  readonly resolveRestore: (query: RestoreQuery, isPreview?: boolean) => Promise<RestorePreview>;
}

export function recoveryRoutes(source: RecoverySource): readonly ApiRoute[] {
  const { view } = source;
  const reports = async (): Promise<readonly RecoveryReport[]> =>
    (await source.reports()).map((report) => withoutDeletedFiles(report, view()?.recovery.oldDisks));
  return [
    status(
      '/v1/recoveries',
      'the recovery choices (during an outage), the recovery in progress, old disks and recent reports',
      withView(view, async (context, { recovery: { last: _, ...current } }) =>
        json(context, {
          ...current,
          reports: (await reports()).map(withoutKeys),
        } satisfies RecoveriesAnswer),
      ),
    ),
    restricted(
      'GET /v1/recoveries/:id',
      'one recovery report, including the names of keys that were found on old disks',
      withView(view, async (context) => {
        const id = context.req.param('id') ?? '';
        const report = (await reports()).find((one) => one.id === id);
        return report === undefined
          ? problem(
              context,
              404,
              `there is no report ${excerpt(id)}`,
              'GET /v1/recoveries lists the reports.',
            )
          : json(context, report);
      }),
    ),
    restricted('POST /v1/recover', 'approve a recovery from a lost quorum', (context) =>
      recover(context, source),
    ),
    restricted(
      'GET /v1/restore',
      'the revision that a restore would go back to; ?to=…, optional &epoch=…',
      withView(view, (context) => previewRestore(context, source)),
    ),
    restricted(
      'POST /v1/restore',
      'take the cluster back to a point in the archive; body {"to": …, "replaces": <current epoch>}',
      withView(view, (context) => restore(context, source)),
    ),
    restricted('POST /v1/old-disks/:seat/discard', 'destroy a volume of an earlier epoch', (context) => {
      const seat = context.req.param('seat') ?? '';
      return submitAndRespond(context, source, { kind: 'discard-disk', seat, by: operatorOf(context) });
    }),
  ];
}

/** Removes the names of etcd keys from a report. They are user data, so reading them requires the API token. */
function withoutKeys(report: RecoveryReport): RecoveryReport {
  const lateDisks = report.lateDisks.map((disk) =>
    disk.found === null ? disk : { ...disk, found: { ...disk.found, keys: [] } },
  );
  return { ...report, lateDisks };
}

async function recover(context: ApiContext, source: RecoverySource): Promise<Response> {
  const example = '{"source": "all", "hostsOff": ["agent-1"]}';
  const body = validated(context, recoverRequestSchema, await bodyOf(context), example);
  if (body instanceof Response) return body;
  const { allowNoAuthentication: mayDropAuthentication, ...request } = body;
  const by = operatorOf(context);
  return await submitAndRespond(context, source, { kind: 'recover', ...request, mayDropAuthentication, by });
}

async function previewRestore(context: ApiContext, source: RecoverySource): Promise<Response> {
  const { epoch, ...rest } = context.req.query();
  const given = { ...rest, epoch: /^\d+$/.test(epoch ?? '') ? Number(epoch) : epoch };
  const query = validated(context, restoreQuerySchema, given, '?to=2026-03-01T09:30:00Z');
  if (query instanceof Response) return query;
  const preview = await resolveOrExplain(context, source, query, true);
  return preview instanceof Response ? preview : json(context, preview);
}

async function restore(context: ApiContext, source: RecoverySource): Promise<Response> {
  const example = '{"to": "2026-03-01T09:30:00Z", "replaces": 1}, where 1 is the current epoch';
  const body = validated(context, restoreRequestSchema, await bodyOf(context), example);
  if (body instanceof Response) return body;
  const { to, epoch, allowNoAuthentication: mayDropAuthentication, ...request } = body;
  const preview = await resolveOrExplain(context, source, { to, epoch });
  if (preview instanceof Response) return preview;
  return await submitAndRespond(context, source, {
    kind: 'restore',
    ...request,
    point: preview.point,
    mayDropAuthentication,
    by: operatorOf(context),
  });
}

async function resolveOrExplain(
  context: ApiContext,
  { resolveRestore }: RecoverySource,
  query: RestoreQuery,
  isPreview = false,
): Promise<RestorePreview | Response> {
  try {
    return await resolveRestore(query, isPreview);
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    const hint = hintOf(error, sentences`See ${command('backup status')}. Nothing was changed.`);
    return problem(context, error.code === 'bad-target' ? 400 : 409, error.message, hint);
  }
}
