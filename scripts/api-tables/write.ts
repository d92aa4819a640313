import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type GoStruct, readStructs } from './go-structs.ts';

/*
 * Writes the tables of Kubernetes' kinds and field numbers, from the struct tags of k8s.io/api and k8s.io/apimachinery.
 * It needs Go, to download them. etcd keeps an object as some earlier release wrote it, so the tables are the union of
 * all these releases, in which the newest decides.
 */

const OLDEST_MINOR = 23;
const NEWEST_MINOR = 38;
const FOLDER = path.join(import.meta.dirname, '../../src/undo/kubernetes');

/** For each type, its fields by number. */
const types = new Map<string, Map<number, GoStruct['fields'][number]>>();
const roots = new Set<string>();
const kinds = new Map<string, string>();

for (let minor = OLDEST_MINOR; minor <= NEWEST_MINOR; minor += 1) {
  const structs = readStructs(download('api', minor), download('apimachinery', minor));
  for (const struct of structs) addType(struct);

  // Where a kind has several versions, a stable one comes last.
  const served = structs.filter(({ scope }) => scope !== null);
  for (const struct of served.toSorted((one, other) => Number(isStable(one)) - Number(isStable(other))))
    kinds.set(struct.name, traitsOf(struct));
}

// A Set also visits what is added meanwhile.
const reached = new Set(roots);
for (const name of reached) for (const { type } of types.get(name)?.values() ?? []) reached.add(type);

const rows = [...reached].filter((name) => types.has(name)).map((name) => [name, rowOf(name)] as const);
write('api-types.json', rows);
write('api-kinds.json', [...kinds]);

function download(module: string, minor: number): string {
  const args = ['mod', 'download', '-json', `k8s.io/${module}@v0.${minor}.0`];
  const answer = execFileSync('go', args, { cwd: tmpdir(), encoding: 'utf8' });
  return (JSON.parse(answer) as { Dir: string }).Dir;
}

function addType({ apiVersion, name, fields, isObject }: GoStruct): void {
  const id = `${apiVersion}.${name}`;
  // A field that a release has removed is shown only where an older one has set it.
  const earlier = [...(types.get(id)?.values() ?? [])];
  const known = new Map(earlier.map((field) => [field.number, { ...field, omitsEmpty: true }]));
  for (const field of fields) known.set(field.number, field);
  types.set(id, known);

  if (isObject) roots.add(id);
}

function isStable({ apiVersion }: GoStruct): boolean {
  return /v\d+$/.test(apiVersion);
}

function traitsOf(struct: GoStruct): string {
  const status = struct.fields.some(({ name }) => name === 'status') ? ['status'] : [];
  return [struct.scope, ...status, ...(isStable(struct) ? ['stable'] : [])].join(' ');
}

/** src/undo/kubernetes/api-types.ts describes the form. */
function rowOf(id: string): string {
  const ownPackage = id.replace(/\w+$/, '');
  const fields = [...(types.get(id)?.values() ?? [])].toSorted((one, other) => one.number - other.number);

  return fields
    .map(({ number, name, shape, type, omitsEmpty }) => {
      const shortType = type.startsWith(ownPackage) ? type.slice(ownPackage.length - 1) : type;
      return `${number} ${name}${omitsEmpty ? '?' : ''} ${shape}${shortType}`;
    })
    .join(', ');
}

function write(file: string, entries: readonly (readonly [string, string])[]): void {
  const sorted = entries.toSorted(([one], [other]) => (one < other ? -1 : 1));
  writeFileSync(path.join(FOLDER, file), `${JSON.stringify(Object.fromEntries(sorted), null, 2)}\n`);
}
