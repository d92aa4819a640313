/* Reads what `backup undo` prints, as a person would. */

/** What will be written, and the remarks on it. None of that says that an object stays away. */
export const WRITTEN_LISTS =
  /^.*(will be put back|will be REVERTED|checked:|come back:|go on:|new one:|noticed that:|RUN AGAIN:)\n( {4}.*\n)*/gm;

const KINDS: Readonly<Record<string, string>> = { minions: 'node', 'services/specs': 'service' };

/** @param key below etcd's prefix, such as `secrets/shop/db` */
export function namesObject(text: string, key: string): boolean {
  const [, resource = '', name = ''] = /^((?:services|[^/]*\.[^/]*)\/[^/]+|[^/]+)\/(.+)$/.exec(key) ?? [];
  const kind = KINDS[resource] ?? resource.replace(/.*\//, '').slice(0, -1);
  return new RegExp(`^ {4}.*\\b${kind}\\S* ${name.replaceAll('.', '\\.')}(,|$)`, 'm').test(text);
}
