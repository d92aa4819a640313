import { PROOF_HEADER } from '../../protocol/api/api-trust.ts';
import {
  ownershipProofOf,
  TOKEN_FILE_PATH,
  type TokenFileAnswer,
} from '../../protocol/api/generated-token.ts';
import { type Gate, isLocal } from './api-guard.ts';
import { type ApiRoute, json, problem, status } from './api-routes.ts';

/** Tells a command on this host where the generated token lies. The file's mode decides who can use it. */
export function tokenFileRoute(gate: Gate): ApiRoute {
  return status(TOKEN_FILE_PATH, 'where the generated token lies; used by the CLI', async (context) => {
    const { generated } = await gate.policy();
    const { localAddress } = context.env;
    if (generated === null || localAddress === undefined || !isLocal(context))
      return problem(context, 404, 'there is no generated token for this caller', 'Use a configured token.');

    const nonce = context.req.header(PROOF_HEADER) ?? '';
    const proof = ownershipProofOf(generated.token.secret, nonce, localAddress);
    return json(context, { file: generated.file, proof } satisfies TokenFileAnswer);
  });
}
