import { type ApiToken, parseRolesFile } from '../../protocol/api/api-tokens.ts';
import { readTextFile } from '../../runtime/machine/text-file.ts';
import { unlessAbsent } from '../../runtime/machine/unless-absent.ts';
import type { Difference } from './platform.ts';

/** Finds whose tokens differ between two roles files, without a secret. Finds nothing if one of the files is missing. */
export async function compareTokens(
  formerFile: string | null,
  wantedFile: string | null,
): Promise<readonly Difference[]> {
  if (formerFile === null || wantedFile === null) return [];
  // A damaged copy must not keep `start` from replacing it.
  const formerText = await readTextFile(formerFile).catch(() => null);
  const wantedText = await unlessAbsent(readTextFile(wantedFile));
  if (formerText === null || wantedText === null) return [];

  const former = parseRolesFile(formerText).tokens;
  const wanted = parseRolesFile(wantedText).tokens;
  const differences: Difference[] = [];
  for (const { name, role } of lackingIn(wanted, former))
    differences.push({ kind: 'token', name, role, change: 'removed' });
  for (const { name, role } of lackingIn(former, wanted))
    differences.push({ kind: 'token', name, role, change: 'added' });
  return differences;
}

function lackingIn(tokens: readonly ApiToken[], others: readonly ApiToken[]): readonly ApiToken[] {
  const lineOf = ({ secret, name, role }: ApiToken): string => `${secret} ${name} ${role}`;
  const lines = new Set(tokens.map(lineOf));
  return others.filter((token) => !lines.has(lineOf(token)));
}
