/** Quotes a string so that `sh` treats it as a single word. */
export function quote(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}

export const lineOf = (words: readonly string[]): string => words.map(quote).join(' ');
