import path from 'node:path';
import ts from 'typescript';
import { type ProjectFile, parse } from './project-files.ts';

/* Rules about how the files of src/ relate to each other. Each function returns what breaks its rule. */

const RECONCILE = 'src/reconcile/';

/** Type imports count: a reader has to follow them too. */
export function importsOf(file: ProjectFile): readonly string[] {
  return ts
    .preProcessFile(file.text)
    .importedFiles.filter(({ fileName }) => fileName.startsWith('.'))
    .map(({ fileName }) => path.posix.join(path.posix.dirname(file.path), fileName));
}

/** @param order the folders of src/reconcile/. Each may import only from those before it. */
export function importsAgainst(order: readonly string[], files: readonly ProjectFile[]): readonly string[] {
  const folderOf = (file: string): string | undefined => /^src\/reconcile\/([^/]+)\//.exec(file)?.[1];
  return files.flatMap((file) => {
    const own = folderOf(file.path);
    if (own === undefined) return [];
    if (!order.includes(own)) return [`${file.path} lies in a folder that is not listed`];
    return importsOf(file)
      .filter((target) => order.indexOf(folderOf(target) ?? '') > order.indexOf(own))
      .map((target) => `${file.path} imports ${target}`);
  });
}

/** Returns one circle of imports for each file below `folder` that is part of any. */
export function circlesThrough(folder: string, files: readonly ProjectFile[]): readonly string[] {
  const imports = new Map(files.map((file) => [file.path, importsOf(file)]));
  return [...imports.keys()]
    .filter((start) => start.startsWith(folder))
    .flatMap((start) => {
      const ways = new Map([[start, start]]);
      for (const [file, way] of ways) {
        for (const next of imports.get(file) ?? []) {
          if (next === start) return [`${way} → ${start}`];
          if (!ways.has(next)) ways.set(next, `${way} → ${next}`);
        }
      }
      return [];
    });
}

/** What cuts across the owners, as the comment of `recordSchema` says. */
const ABOVE_OWNERS = [
  'commands/',
  'cluster/adopting.ts',
  'cluster/older-record.ts',
  'recovery/new-epoch.ts',
  'seats/uninstall.ts',
];

/**
 * Finds changes of the record by others than the field's owner. It goes by names, and relies on the habit that a
 * variable which holds a field is called like it.
 */
export function writesByOthers(files: readonly ProjectFile[]): readonly string[] {
  const owners = new Map<string, string>();
  for (const { text } of files.filter((file) => file.path.startsWith('src/protocol/record/')))
    for (const [, owner = '', field = ''] of text.matchAll(/Owner:[\s*]+(\S+)\s+\*\/\s+(\w+):/g))
      owners.set(field, owner);
  const found: string[] = [];
  for (const file of files) {
    const name = file.path.slice(RECONCILE.length);
    if (!file.path.startsWith(RECONCILE) || ABOVE_OWNERS.some((one) => name.startsWith(one))) continue;
    const visit = (node: ts.Node): void => {
      const target = changedBy(node)?.getText() ?? '';
      const names = target.replace(/\[.*/, '').split(/\??\./);
      const at = names.findIndex((one) => one === 'record' || one === 'seat');
      const field = at === -1 ? (names.length > 1 ? names[0] : undefined) : (names[at + 1] ?? target);
      // A part of a field may have an owner of its own.
      const part = owners.has(field ?? '') ? (names[names.indexOf(field ?? '') + 1] ?? '') : '';
      const owner = owners.get(part) ?? owners.get(field ?? '') ?? (at === -1 ? '' : 'nobody');
      if (!name.startsWith(owner)) found.push(`${file.path} changes ${target}, which belongs to ${owner}`);
      ts.forEachChild(node, visit);
    };
    visit(parse(file));
  }
  return found;
}

function changedBy(node: ts.Node): ts.Node | undefined {
  if (ts.isDeleteExpression(node)) return node.expression;
  if (ts.isBinaryExpression(node)) {
    const { kind } = node.operatorToken;
    return kind >= ts.SyntaxKind.FirstAssignment && kind <= ts.SyntaxKind.LastAssignment
      ? node.left
      : undefined;
  }
  if (!ts.isCallExpression(node) || !ts.isPropertyAccessExpression(node.expression)) return undefined;
  if (node.expression.getText() === 'Object.assign') return node.arguments[0];
  return ['push', 'pop', 'splice'].includes(node.expression.name.text)
    ? node.expression.expression
    : undefined;
}
