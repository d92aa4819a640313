import type { Finding } from '../../assessment/problems.ts';

/** Turns problems with the API's files into warnings. */
export function apiWarningsOf(
  tokens: readonly string[],
  certificates: readonly string[],
): readonly Finding[] {
  return [
    ...tokens.map((message): Finding => ({ code: 'api-tokens', message })),
    ...certificates.map((message): Finding => ({ code: 'api-certificate', message })),
  ];
}
