/** The rules for one folder of src/, from docs/contributing/architecture.md. */
export interface FolderRule {
  /** For example, `src/mesos`. */
  readonly folder: string;
  /** The names of the folders that may be imported. `base` is always allowed. */
  readonly mayImport: 'anything' | ReadonlySet<string>;
  /** The folders that must not be imported even if `mayImport` is `anything`. */
  readonly except: readonly string[];
  readonly mayTouch: 'everything' | ReadonlySet<Touch>;
}
export type Touch = 'files' | 'processes' | 'sockets';

/** Parses the table under the heading "Folders". Throws if a row is invalid. */
export function parseFolderTable(markdown: string): readonly FolderRule[] {
  const section = /^## Folders$([\s\S]*?)^## /m.exec(markdown)?.[1];
  if (section === undefined) throw new Error('docs/contributing/architecture.md has no section "Folders"');
  const rows = section.split('\n').filter((line) => line.startsWith('| `src/'));
  if (rows.length === 0)
    throw new Error('docs/contributing/architecture.md has no row for any folder of src/');
  return rows.map(parseRow);
}

function parseRow(row: string): FolderRule {
  const cells = row.split('|').map((cell) => cell.trim());
  const [, folder = '', , imports = '', touches = ''] = cells;
  if (cells.length !== 6) throw new Error(`a row of four cells was expected: ${row}`);
  const except = /^all but (.+)$/.exec(imports)?.[1] ?? null;
  return {
    folder: folder.replaceAll('`', '').replace(/\/$/, ''),
    mayImport: except === null ? new Set(namesIn(imports)) : 'anything',
    except: except === null ? [] : namesIn(except),
    mayTouch: touches === 'everything' ? 'everything' : new Set(namesIn(touches).map(touchOf)),
  };
}

function namesIn(cell: string): readonly string[] {
  return cell === 'nothing' ? [] : cell.split(',').map((name) => name.trim());
}

function touchOf(name: string): Touch {
  if (name === 'files' || name === 'processes' || name === 'sockets') return name;
  throw new Error(`"${name}" is none of files, processes, sockets`);
}
