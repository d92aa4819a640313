import { type ApiToken, parseRolesFile } from '../../protocol/api/api-tokens.ts';
import { readTextFile } from '../../runtime/machine/text-file.ts';
import { unlessAbsent } from '../../runtime/machine/unless-absent.ts';

/** Says whose tokens differ between two roles files, without a secret. Says nothing if one of the files is missing. */
export async function describeTokenChanges(
  formerFile: string | null,
  wantedFile: string | null,
): Promise<readonly string[]> {
  if (formerFile === null || wantedFile === null) return [];
  // A damaged copy must not keep `start` from replacing it.
  const formerText = await readTextFile(formerFile).catch(() => null);
  const wantedText = await unlessAbsent(readTextFile(wantedFile));
  if (formerText === null || wantedText === null) return [];

  const former = parseRolesFile(formerText).tokens;
  const wanted = parseRolesFile(wantedText).tokens;
  return [
    ...lackingIn(wanted, former).map(
      ({ name, role }) => `a token of ${name} with the role ${role} is removed`,
    ),
    ...lackingIn(former, wanted).map(({ name, role }) => `a token of ${name} with the role ${role} is added`),
  ];
}

function lackingIn(tokens: readonly ApiToken[], others: readonly ApiToken[]): readonly ApiToken[] {
  const lineOf = ({ secret, name, role }: ApiToken): string => `${secret} ${name} ${role}`;
  const lines = new Set(tokens.map(lineOf));
  return others.filter((token) => !lines.has(lineOf(token)));
}
