import type { OptionKind } from './option-kinds.ts';

export const isPathKind = ({ name }: OptionKind<unknown>): boolean => name === 'path' || name === 'location';

/**
 * Objects to a relative path that was hardly meant as one. No parser does that, because earlier releases have written
 * backups into such folders, and those must still open.
 */
export function objectToPath(text: string): { readonly problem: string; readonly hint: string } | null {
  if (/^(false|true|null|undefined)$/i.test(text)) {
    return {
      problem: 'that would be taken as the name of a file or folder',
      hint: 'Write a path, or leave the option out.',
    };
  }

  // Further on, a bare `$` may well be part of a name. A bucket's prefix cannot show that it is in use.
  const variable = /^\$(?:[A-Za-z_]\w*|\(\w+\))|(?<!:\/\/.*)\$\{[^}]+\}/.exec(text)?.[0];
  if (variable === undefined) return null;
  return { problem: `no shell has replaced ${variable}`, hint: 'Write the full path.' };
}
