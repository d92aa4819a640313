import { randomBytes } from 'node:crypto';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { AccessPolicy } from '../../framework/api/api-guard.ts';
import { parseRolesFile, singleToken } from '../../protocol/api/api-tokens.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { readSecret, readSecretText } from '../machine/secret-file.ts';
import { sharedRead } from '../machine/shared-read.ts';
import { createTokenFile, type TokenFile, type TokenPlace } from './token-file.ts';

export interface ApiTokens {
  /** Reads the roles file anew. What it had before counts only while a read is slow, and not for long. Never rejects. */
  current(): Promise<Omit<AccessPolicy, 'tls'>>;
  /** Keeps the generated token's file in place. With a roles file there is none, so every caller has a name. Never rejects. */
  generate(place: TokenPlace): Promise<void>;
  /** What was wrong at the last attempt. */
  problems(): readonly string[];
  /** Removes the generated token. */
  close(): Promise<void>;
}

const PROBLEMS_MAX = 5;
/** The generated token's file is seldom removed, and each look at it costs an idle service CPU time. */
const KEEP_AGAIN_MS = 5_000;
/** For how long after a read has begun its result stands in for later reads that are slow. */
export const STALE_MS_MAX = 60_000;

/** Keeps a busy host from rejecting every token. A read that ends, however late, replaces or voids the last result. */
export function patientRead(clock: Clock, readText: () => Promise<string>): () => Promise<string> {
  let last: { readonly text: string; readonly atMs: number } | null = null;
  const read = sharedRead(clock, async () => {
    const atMs = clock.monotonicMs();
    try {
      last = { text: await readText(), atMs };
      return last.text;
    } catch (error) {
      last = null;
      throw error;
    }
  });
  return () =>
    read().catch((error: unknown) => {
      if (last === null || clock.monotonicMs() - last.atMs > STALE_MS_MAX) throw error;
      return last.text;
    });
}

/** Rejects with a `StartError` if a file cannot be read. */
export async function openApiTokens(
  {
    apiToken,
    apiTokenFile,
    apiRolesFile,
  }: Pick<SchedulerOptions, 'apiToken' | 'apiTokenFile' | 'apiRolesFile'>,
  clock: Clock,
): Promise<ApiTokens> {
  const secret =
    apiTokenFile === null ? apiToken : await readSecret('--api-token-file', apiTokenFile, 'header');
  const single = secret === null ? [] : [singleToken(secret)];
  const configured = apiRolesFile !== null ? 'roles' : secret === null ? 'none' : 'single';
  const readText = async (): Promise<string> =>
    apiRolesFile === null ? '' : await readSecretText('--api-roles-file', apiRolesFile);
  await readText();
  const read = patientRead(clock, readText);
  const own = singleToken(randomBytes(32).toString('base64url'));
  let generated: AccessPolicy['generated'] = null;
  let ownFile: TokenFile | null = null;
  let keptUntilMs = Number.NEGATIVE_INFINITY;
  let problems: readonly string[] = [];
  let parsed = { text: '', file: parseRolesFile('') };

  return {
    async current() {
      if (configured !== 'roles') return { tokens: single, configured, generated };
      try {
        const text = await read();
        if (text !== parsed.text) parsed = { text, file: parseRolesFile(text) };
        const { file } = parsed;
        problems = file.problems.slice(0, PROBLEMS_MAX).map((problem) => `${apiRolesFile}: ${problem}`);
        // The file comes first, so that a token that is also the single token gets the narrower rights.
        return { tokens: [...file.tokens, ...single], configured, generated };
      } catch (error) {
        problems = [`no token of --api-roles-file is accepted: ${describeError(error)}`];
        return { tokens: single, configured, generated, isUnread: true };
      }
    },
    async generate(place) {
      if (configured === 'roles' || clock.monotonicMs() < keptUntilMs) return;

      ownFile ??= createTokenFile(own.secret, place, clock);
      try {
        generated = { token: own, file: await ownFile.keep() };
        keptUntilMs = clock.monotonicMs() + KEEP_AGAIN_MS;
        problems = [];
      } catch (error) {
        // The message names a new folder each time, which would be a new warning each time.
        const reason = (error as NodeJS.ErrnoException).code ?? describeError(error);
        const problem = `the API needs --api-token-file, because no token can be written to a file: ${reason}`;
        problems = configured === 'none' ? [problem] : [];
      }
    },
    problems: () => problems,
    async close() {
      await ownFile?.remove();
    },
  };
}
