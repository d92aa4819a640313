import * as z from 'zod';
import type { FullRequests } from '../../archiving/full-requests.ts';
import { revisionOf } from '../../backup/log/full.ts';
import { jsonOf } from '../../base/body.ts';
import { CodedError, describeError } from '../../base/errors.ts';
import { command, type Message, option, readHint, sentences } from '../../base/message.ts';
import { formatBytes } from '../../base/quantities.ts';
import type { BackupAnswer } from '../../protocol/api/answers.ts';
import { isInUse, type PublishedArchive } from '../../protocol/api/archive-view.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { operatorOf } from './api-commands.ts';
import { type ApiContext, type ApiRoute, change, json, problem, status, withView } from './api-routes.ts';

export interface Objection {
  readonly message: string;
  readonly hint: Message;
}

export interface BackupSource {
  readonly view: () => Pick<PublishedView, 'archive'> | null;
  readonly fulls: FullRequests;
  /** Only a follower's standby answers for itself. A scheduler's forwards the request. */
  readonly standbyObjection?: () => Objection | null;
}

/** The body of a backup request. The optional `reason` is stored with the full backup. */
const bodySchema = z.strictObject({ reason: z.string().trim().min(1).max(200).optional() });

const NONE = 'no archive is configured';
const NONE_HINT = sentences`Set ${option('--archive')}.`;

export function backupRoutes({ view, fulls, standbyObjection }: BackupSource): readonly ApiRoute[] {
  return [
    status(
      '/v1/backup',
      'archive status: latest revision, latest full backup, latest verification and any problems',
      withView(view, (context, { archive }) =>
        archive === null ? problem(context, 404, NONE, NONE_HINT) : json(context, archive),
      ),
    ),
    change(
      '/v1/backup',
      'take a full backup now and verify it; optional body {"reason": …}',
      withView(view, async (context, { archive }) => {
        const reason = await reasonOf(context);
        if (reason instanceof Response) return reason;
        const objection = standbyObjection?.() ?? objectionTo(archive);
        if (objection !== null) return problem(context, 409, objection.message, objection.hint);
        const id = fulls.ask(reason);
        if (id === null) {
          return problem(
            context,
            409,
            'too many full backups are already pending',
            'Try again when the pending backups are complete.',
          );
        }
        return await respondWithOutcome(context, { view, fulls }, id);
      }),
    ),
    status('/v1/backup/requests/:id', 'the result of a requested full backup', async (context) =>
      respondWithOutcome(context, { view, fulls }, context.req.param('id') ?? ''),
    ),
  ];
}

async function reasonOf(context: ApiContext): Promise<string | Response> {
  const text = await context.req.text();
  const body = bodySchema.safeParse(text.trim() === '' ? {} : jsonOf(text));
  if (!body.success) {
    const hint = 'Send an empty body or {"reason": "…"}. The reason must have 1 to 200 characters.';
    return problem(context, 400, `the request body is not valid: ${JSON.stringify(text.slice(0, 80))}`, hint);
  }
  const by = `requested by ${operatorOf(context)}`;
  return body.data.reason === undefined ? by : `${body.data.reason} (${by})`;
}

function objectionTo(archive: PublishedArchive | null): Objection | null {
  if (archive === null) return { message: NONE, hint: NONE_HINT };
  if (archive.copy?.isFed === true && isInUse(archive.copy)) return null;
  const why = archive.problem === null ? '' : `: ${archive.problem}`;
  switch (archive.state) {
    case 'following':
    case 'no-member':
      return null;
    case 'refused':
      return {
        message: `writes to the archive ${archive.place} are suspended${why}`,
        hint: 'Fix this problem, then try again.',
      };
    case 'away':
      return {
        message: `the archive ${archive.place} is not accepting writes${why}`,
        hint: 'Try again when the archive is available.',
      };
    case 'waiting':
    case 'starting':
      return {
        message: `the archive ${archive.place} is not open yet${why}`,
        hint: 'Try again in a moment.',
      };
  }
}

async function respondWithOutcome(
  context: ApiContext,
  { view, fulls }: BackupSource,
  id: string,
): Promise<Response> {
  const outcome = await fulls.outcome(id);
  if (outcome === null) {
    const hint = sentences`A restart forgets the requests. Run ${command('backup status')} to see the latest full backup.`;
    return problem(context, 404, `backup request ${id} was not found`, hint);
  }
  switch (outcome.kind) {
    case 'under-way': {
      const message = 'the full backup is being taken';
      const { what, doneBytes } = view()?.archive?.work ?? {};
      const progress = doneBytes === undefined ? undefined : `${what}: ${formatBytes(doneBytes)}`;
      return json(context, { outcome: 'under-way', id, message, progress } satisfies BackupAnswer, 202);
    }
    case 'failed': {
      const { error } = outcome;
      const hint = error instanceof CodedError ? readHint(error) : undefined;
      const message = `the full backup has failed: ${describeError(error)}`;
      return problem(
        context,
        503,
        message,
        hint ?? sentences`See ${command('backup status')}, and try again.`,
      );
    }
    case 'taken': {
      const { name, document, onlyIn } = outcome.full;
      const { sizeBytes, startedAtMs } = document;
      const revision = String(revisionOf(outcome.full));
      return json(context, {
        outcome: 'taken',
        name,
        revision,
        sizeBytes,
        startedAtMs,
        onlyIn,
      } satisfies BackupAnswer);
    }
  }
}
