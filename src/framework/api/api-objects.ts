import { answerFromStore } from '../../backup/store/gateway-answer.ts';
import {
  callInQuery,
  FRAMES_HEADERS,
  framed,
  OBJECTS_PATH,
  type StoreCall,
} from '../../backup/store/gateway-wire.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { PlaceName } from '../../protocol/record/recovery.ts';
import type { ServeBackups } from '../archiving/served-backups.ts';
import { type ApiRoute, NOT_READY, problem, restricted, withView } from './api-routes.ts';

export interface ObjectSource {
  readonly view: () => PublishedView | null;
  /** Returns `undefined` while no scheduler is active in this process. */
  readonly backups?: () => ServeBackups | undefined;
}

/**
 * One command has up to 25 reads at once. Each holds a piece of its object in memory, and may take one of the 64
 * connections over which a standby forwards all requests.
 */
export const READS_MAX = 48;

/** Lets a command read the backups without access of its own. See `gateway-wire.ts` for the format. */
export function objectsRoute({ view, backups }: ObjectSource): ApiRoute {
  let reads = 0;

  async function* answer(
    open: ServeBackups,
    name: PlaceName,
    call: StoreCall,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    reads += 1;
    try {
      yield* answerFromStore(await open(name, signal), call, signal);
    } finally {
      reads -= 1;
    }
  }

  const handler = withView(view, (context, { authentication, tls }) => {
    const { url, signal } = context.req.raw;
    const query = new URL(url).searchParams;
    const name = query.get('file');
    const call = callInQuery(query);

    const isStoreCall = call !== undefined && call.kind !== 'describe' && call.kind !== 'download';
    if (!isStoreCall || (name !== 'archive' && name !== 'copy'))
      return problem(context, 400, 'the parameter file or call is invalid', 'Use etcd-mesos backup.');

    // With TLS, the same token gets root's certificate.
    if (authentication === true && tls?.servesTls !== true) {
      const message = 'etcd has users but no TLS, so a token gives no right to its data';
      return problem(context, 409, message, 'Run the command where the backup location can be read.');
    }

    const open = backups?.();
    if (open === undefined) return problem(context, 503, NOT_READY, 'Try again in a moment.');
    if (reads >= READS_MAX)
      return problem(
        context,
        503,
        `${READS_MAX} reads of the backups are under way`,
        'Try again in a moment.',
      );

    const body = ReadableStream.from(framed(answer(open, name, call, signal)));
    return new Response(body, { headers: FRAMES_HEADERS });
  });

  const about = 'the decrypted backups, for a command that cannot read their location';
  return { ...restricted(`GET ${OBJECTS_PATH}`, about, handler), isBulk: true };
}
