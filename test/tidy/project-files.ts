import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import ts from 'typescript';

/** A project file. Its path is relative to the project root and uses forward slashes. */
export interface ProjectFile {
  readonly path: string;
  readonly text: string;
}

export const projectRoot = path.resolve(import.meta.dirname, '../..');

const TOP_FOLDERS = ['.ci', '.github', 'bench', 'docker', 'docs', 'package', 'scripts', 'src', 'test'];
/** Generated files in the project root. In a Git worktree, `.git` is a file. */
const NOT_WRITTEN = ['package-lock.json', '.git'];
/** This folder holds unmodified recordings of other programs. */
const RECORDED = 'test/data';
const BINARY = /\.(png|gz|db|snap|wal|bin)$/;

/** Reads all hand-written text files in the project, sorted by path. */
export function readProject(root = projectRoot): readonly ProjectFile[] {
  const paths = readdirSync(root, { withFileTypes: true })
    .flatMap((entry) => {
      if (entry.isFile()) return NOT_WRITTEN.includes(entry.name) ? [] : [entry.name];
      return TOP_FOLDERS.includes(entry.name) ? filesBelow(root, entry.name) : [];
    })
    .filter((file) => !file.startsWith(`${RECORDED}/`) && !BINARY.test(file) && !file.endsWith('.log'))
    .sort();
  return paths.map((file) => ({ path: file, text: readFileSync(path.join(root, file), 'utf8') }));
}

export function parse(file: ProjectFile): ts.SourceFile {
  return ts.createSourceFile(file.path, file.text, ts.ScriptTarget.Latest, true);
}

function filesBelow(root: string, folder: string): readonly string[] {
  return readdirSync(path.join(root, folder), { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile())
    .map((entry) => path.relative(root, path.join(entry.parentPath, entry.name)));
}
