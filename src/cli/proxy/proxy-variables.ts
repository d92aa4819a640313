import type { Option } from 'commander';
import { textKind } from '../../protocol/options/option-kinds.ts';
import { readOptionTable } from '../../protocol/options/option-reader.ts';
import { option } from '../../protocol/options/option-spec.ts';
import type { OptionTable } from '../../protocol/options/option-table.ts';

/** The proxy's own parsers judge the values. */
const anyText = textKind(/^/, 'text');

/**
 * Returns a warning for each variable that looks like a misspelt option. None is refused: a proxy has no archive that
 * could tell a first start from an upgrade, and its clients depend on it.
 */
export function findMisspeltVariables(
  options: readonly Option[],
  environment: Readonly<Record<string, string | undefined>>,
): readonly string[] {
  const specs = options.map((one) =>
    option({ name: one.name(), group: 'usual', kind: anyText, about: one.description }),
  );
  const table: OptionTable = {
    command: 'proxy',
    specs: Object.fromEntries(specs.map((spec) => [spec.name, spec])),
    retired: [],
    isLenient: true,
  };

  const { findings } = readOptionTable(table, { argv: [], environment, file: null });
  return findings.doubts.map(({ message, hint }) => `${message}. ${hint}`);
}
