import { cutOverRequestSchema, LARGEST_KEY_PATH } from '../../protocol/api/move.ts';
import { type CommandSource, operatorOf, submitAndRespond } from './api-commands.ts';
import { bodyOf, validated } from './api-requests.ts';
import { type ApiContext, type ApiRoute, change, json, restricted } from './api-routes.ts';

export interface MoveSource extends CommandSource {
  /** The key of the largest value that the latest rehearsal has found. Default: none. */
  readonly largestKey?: () => string | undefined;
}

export function moveRoutes(source: MoveSource): readonly ApiRoute[] {
  const submit = (verb: 'rehearse' | 'abort' | 'continue') => (context: ApiContext) =>
    submitAndRespond(context, source, { kind: 'move-in', verb, by: operatorOf(context) });
  const example = '{"proxies": [], "maxPauseMs": 30000}, with the IDs from move.proxies in /v1/view';
  return [
    change(
      '/v1/move-in/rehearse',
      'run the new cluster on the old one’s data, and discard it',
      submit('rehearse'),
    ),
    restricted(`GET ${LARGEST_KEY_PATH}`, 'the key of the largest value in the latest rehearsal', (context) =>
      json(context, { key: source.largestKey?.() ?? null }),
    ),
    restricted(
      'POST /v1/move-in/cut-over',
      `move in from the old cluster; body ${example}`,
      async (context) => {
        const body = validated(context, cutOverRequestSchema, await bodyOf(context), example);
        if (body instanceof Response) return body;
        const by = operatorOf(context);
        return await submitAndRespond(context, source, { kind: 'move-in', verb: 'cut-over', ...body, by });
      },
    ),
    change('/v1/move-in/abort', 'abort a rehearsal, or a cut-over that is not committed', submit('abort')),
    restricted(
      'POST /v1/move-in/continue',
      'start the new members, although the old cluster may have taken writes since the commit',
      submit('continue'),
    ),
  ];
}
