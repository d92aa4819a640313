import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';

/* Reads the API's types from Go source that gofmt has laid out. Nothing is compiled. */

export interface GoStruct {
  readonly apiVersion: string;
  readonly name: string;
  /** Whether it has a kind and metadata, so that it can be stored. */
  readonly isObject: boolean;
  /** `null` unless clients can list it. */
  readonly scope: 'namespaced' | 'cluster' | null;
  readonly fields: readonly GoField[];
}

interface GoField extends GoType {
  readonly number: number;
  /** As in JSON. Empty if its fields are inline there. */
  readonly name: string;
  readonly omitsEmpty: boolean;
}

interface GoType {
  readonly shape: '' | '*' | '[]' | '{}';
  /** A scalar such as `int32`, or a struct such as `apps/v1.DeploymentSpec`. */
  readonly type: string;
}

interface GoFile {
  readonly text: string;
  readonly packagePath: string;
  /** Each import's path by its name in the file. */
  readonly imports: ReadonlyMap<string, string>;
}

/** These write their own JSON. */
const SCALARS: ReadonlyMap<string, string> = new Map([
  ['k8s.io/apimachinery/pkg/apis/meta/v1.Time', 'time'],
  ['k8s.io/apimachinery/pkg/apis/meta/v1.MicroTime', 'microtime'],
  ['k8s.io/apimachinery/pkg/apis/meta/v1.FieldsV1', 'json'],
  ['k8s.io/apimachinery/pkg/runtime.RawExtension', 'json'],
  ['k8s.io/apimachinery/pkg/api/resource.Quantity', 'quantity'],
  ['k8s.io/apimachinery/pkg/util/intstr.IntOrString', 'intorstring'],
  ['k8s.io/apimachinery/pkg/types.UID', 'string'],
  ['k8s.io/apimachinery/pkg/types.NodeName', 'string'],
]);

const STRUCT = /^type (\w+) struct \{\n(.*?)^\}/gms;
const ALIAS = /^type (\w+) (?:= )?([\w.*[\]]+)\s*(?:\/\/.*)?$/gm;
const FIELD = /^\t(?:\w+\s+)?([\w.*[\]]+)\s+`.*\bjson:"([^"]*)".*\bprotobuf:"\w+,(\d+).*`/gm;

export function readStructs(api: string, machinery: string): readonly GoStruct[] {
  const files = [
    ...readFiles(api, 'k8s.io/api', '*/v*/*.go'),
    ...readFiles(machinery, 'k8s.io/apimachinery', 'pkg/apis/meta/v1/*.go'),
  ];
  const resolver = new Resolver(files);

  return files.flatMap((file) =>
    Array.from(file.text.matchAll(STRUCT), ({ 1: name = '', 2: body = '', index }) => ({
      apiVersion: resolver.apiVersionOf(file.packagePath),
      name,
      isObject: body.includes('.TypeMeta ') && body.includes('.ObjectMeta '),
      scope: scopeIn(file.text.slice(0, index)),
      fields: Array.from(body.matchAll(FIELD), (field) => readField(field, file, resolver)),
    })),
  );
}

function readFiles(root: string, module: string, pattern: string): GoFile[] {
  const names = globSync(pattern, { cwd: root }).filter((name) => !/_test|\.pb\.|zz_|swagger/.test(name));

  return names.toSorted().map((name) => {
    const text = readFileSync(path.join(root, name), 'utf8');
    const lines = text.matchAll(/^(?:import)?\s*(?:(\w+) )?"(k8s\.io\/[^"]+)"/gm);
    const imports = Array.from(lines, ([, as, from = '']) => [as ?? path.basename(from), from] as const);
    return { text, packagePath: `${module}/${path.dirname(name)}`, imports: new Map(imports) };
  });
}

/** @param before the file up to a type. The tags are in the comments that end it. */
function scopeIn(before: string): GoStruct['scope'] {
  const lines = before.split('\n');
  const comments = lines.slice(lines.findLastIndex((line) => line !== '' && !line.startsWith('//')) + 1);
  const tags = comments.filter((line) => line.startsWith('// +genclient')).join('\n');

  if (tags === '' || /:(noVerbs|onlyVerbs)/.test(tags)) return null;
  return tags.includes(':nonNamespaced') ? 'cluster' : 'namespaced';
}

function readField(
  [, go = '', tag = '', number]: RegExpExecArray,
  file: GoFile,
  resolver: Resolver,
): GoField {
  const [name = '', ...options] = tag.split(',');
  const { shape, type } = resolver.resolve(go, file);

  // Go's omitempty leaves out no struct.
  const isStruct = shape === '' && !/^(string|bytes|bool|int\d+)$/.test(type);
  const omitsEmpty = options.includes(isStruct ? 'omitzero' : 'omitempty');
  return { number: Number(number), name, shape, type, omitsEmpty };
}

class Resolver {
  readonly #groups = new Map<string, string>();
  readonly #aliases = new Map<string, { readonly target: string; readonly file: GoFile }>();

  constructor(files: readonly GoFile[]) {
    for (const file of files) {
      const group = /^const GroupName = "(.*)"/m.exec(file.text)?.[1];
      if (group !== undefined) this.#groups.set(file.packagePath, group);

      for (const [, name, target = ''] of file.text.matchAll(ALIAS))
        this.#aliases.set(`${file.packagePath}.${name}`, { target, file });
    }
  }

  apiVersionOf(packagePath: string): string {
    const group = this.#groups.get(packagePath);
    if (group === undefined) throw new Error(`${packagePath} has no API group`);
    return path.join(group, path.basename(packagePath));
  }

  resolve(go: string, file: GoFile): GoType {
    if (go === '[]byte') return { shape: '', type: 'bytes' };
    if (/^(string|bool|u?int\d*|float\d+)$/.test(go)) return { shape: '', type: go };

    const [, wrapper, inner = ''] = /^(\*|\[\]|map\[[^\]]+\])(.*)$/.exec(go) ?? [];
    if (wrapper === '*' || wrapper === '[]') return { shape: wrapper, type: this.resolve(inner, file).type };
    if (wrapper !== undefined) {
      const value = this.resolve(inner, file);
      return { shape: '{}', type: value.shape === '[]' ? `${value.type}s` : value.type };
    }

    const [name = '', imported] = go.split('.').reverse();
    const packagePath = imported === undefined ? file.packagePath : (file.imports.get(imported) ?? imported);
    const scalar = SCALARS.get(`${packagePath}.${name}`);
    if (scalar !== undefined) return { shape: '', type: scalar };

    const alias = this.#aliases.get(`${packagePath}.${name}`);
    if (alias !== undefined) return this.resolve(alias.target, alias.file);
    return { shape: '', type: `${this.apiVersionOf(packagePath)}.${name}` };
  }
}
