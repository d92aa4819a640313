import ts from 'typescript';
import { command, commandName, type Message, option, optionName } from '../../src/base/message.ts';
import { parse, readProject } from '../tidy/project-files.ts';

/* Reads the advice from the sources, because no test can provoke every error. */

export interface WrittenAdvice {
  /** Each command and option that a message names as a value. */
  readonly values: { readonly where: string; readonly advice: Message }[];
  /** Every piece of a string, except in help texts. */
  readonly texts: { readonly where: string; readonly text: string }[];
}

/** Stands for a value that is known only at run time. */
export const ANY_VALUE = '3';

const BUILDERS: Readonly<Record<string, (first: string, ...rest: string[]) => Message>> = {
  command,
  commandName,
  option,
  optionName,
};

export function readWrittenAdvice(): WrittenAdvice {
  const written: WrittenAdvice = { values: [], texts: [] };
  for (const file of readProject().filter(({ path }) => /^src\/.*\.ts$/.test(path))) {
    const source = parse(file);
    const imported = importedNames(source);
    const where = file.path;

    const visit = (node: ts.Node): void => {
      if (isHelp(node)) return;
      if (ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node))
        written.texts.push({ where, text: node.text });
      if (ts.isCallExpression(node) && ts.isIdentifier(node.expression)) {
        const build = BUILDERS[imported.get(node.expression.text) ?? ''];
        const [first, ...rest] = node.arguments.filter((argument) => !ts.isSpreadElement(argument));
        if (build !== undefined && first !== undefined) {
          const values = rest.map((argument) => literalsIn(argument)[0] ?? ANY_VALUE);
          for (const words of literalsIn(first))
            written.values.push({ where, advice: build(words, ...values) });
        }
      }
      ts.forEachChild(node, visit);
    };
    visit(source);
  }
  return written;
}

function literalsIn(node: ts.Expression): readonly string[] {
  if (ts.isConditionalExpression(node)) return [node.whenTrue, node.whenFalse].flatMap(literalsIn);
  return ts.isStringLiteralLike(node) ? [node.text] : [];
}

function isHelp(node: ts.Node): boolean {
  const isNamed = ts.isPropertyAssignment(node) || ts.isVariableDeclaration(node);
  return isNamed && /^(about|whenAbsent|\w*HELP|EXAMPLES?)$/.test(node.name.getText());
}

/** Maps each local name to its name in message.ts. */
function importedNames(source: ts.SourceFile): ReadonlyMap<string, string> {
  const bindings = source.statements
    .filter(ts.isImportDeclaration)
    .find(({ moduleSpecifier }) => moduleSpecifier.getText().endsWith("/base/message.ts'"))
    ?.importClause?.namedBindings;
  if (bindings === undefined || !ts.isNamedImports(bindings)) return new Map();
  return new Map(bindings.elements.map(({ name, propertyName = name }) => [name.text, propertyName.text]));
}
