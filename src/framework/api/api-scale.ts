import { sizeProblem } from '../../reconcile/cluster/scaling.ts';
import { type CommandSource, operatorOf, submitAndRespond } from './api-commands.ts';
import { type ApiRoute, change, problem } from './api-routes.ts';

export function scaleRoute(source: CommandSource): ApiRoute {
  return change(
    '/v1/scale',
    'change the number of members to 1, 3, 5 or 7, with a body such as {"size": 5}',
    async (context) => {
      const body: unknown = await context.req.json().catch(() => null);
      const size = (body as { size?: unknown } | null)?.size;
      if (typeof size !== 'number') {
        const hint = 'Send {"size": 5}.';
        return problem(context, 400, 'the body must contain a numeric size', hint);
      }
      const wrong = sizeProblem(size);
      if (wrong !== null) {
        const now = source.view()?.size;
        const hint = now === undefined ? 'Nothing was changed.' : `The cluster size remains ${now}.`;
        return problem(context, 400, wrong, hint);
      }
      return await submitAndRespond(context, source, { kind: 'scale', size, by: operatorOf(context) });
    },
  );
}
