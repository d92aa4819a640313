import type { ViewWarning } from '../../protocol/api/view.ts';

/** Turns problems with the API's files into warnings. */
export function apiWarningsOf(
  tokens: readonly string[],
  certificates: readonly string[],
): readonly ViewWarning[] {
  return [
    ...tokens.map((message) => ({ code: 'api-tokens', message })),
    ...certificates.map((message) => ({ code: 'api-certificate', message })),
  ];
}
