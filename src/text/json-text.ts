import { type DocumentNode, evaluate, parse, type StringNode, type ValueNode } from '@humanwhocodes/momoa';
import { assert } from '../base/assert.ts';
import { CodedError } from '../base/errors.ts';

/** Thrown for invalid JSON. To avoid leaking secrets, a message quotes at most a key. */
export class JsonError extends CodedError<'malformed' | 'too-deep' | 'key-twice'> {}

const DEPTH_MAX = 50;
const KEY_CHARACTERS_SHOWN = 100;

/**
 * Parses hand-written JSON, allowing comments and trailing commas. Throws a {@link JsonError} if the text is malformed,
 * is nested too deeply, or contains a duplicate key.
 */
export function parseLenientJson(text: string): unknown {
  let document: DocumentNode;
  try {
    document = parse(text, { mode: 'jsonc', allowTrailingCommas: true });
  } catch (error) {
    if (error instanceof RangeError) throw tooDeep();
    throw new JsonError('malformed', `it is not JSON: ${describeMistake(error)}`);
  }
  checkValue(document.body, text);
  return evaluate(document);
}

/** Sets a key of the outermost object, and keeps the comments and the layout. The text must be valid. */
export function withJsonValue(text: string, key: string, value: string): string {
  const { body } = parse(text, { mode: 'jsonc', allowTrailingCommas: true });
  assert(body.type === 'Object', 'the text is an object');
  const old = body.members.find(({ name }) => name.type === 'String' && name.value === key)?.value.loc;
  if (old !== undefined)
    return text.slice(0, old.start.offset) + JSON.stringify(value) + text.slice(old.end.offset);
  const at = body.loc.start.offset + 1;
  const member = `${JSON.stringify(key)}: ${JSON.stringify(value)}${body.members.length > 0 ? ',' : ''}`;
  return `${text.slice(0, at)}\n  ${member}${text.slice(at)}`;
}

/** The parser's own message may quote a secret. */
function describeMistake(error: unknown): string {
  const { line, column } = error as { readonly line: number; readonly column: number };
  return `the first mistake is at line ${line} column ${column}`;
}

/** Adds the checks that the parser lacks (nesting depth, duplicate keys, and line breaks in strings). */
function checkValue(value: ValueNode, text: string): void {
  const stack = [{ node: value, depth: 1 }];
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    const { node, depth } = next;
    if (node.type === 'String') assertOneLine(node, text);
    if (depth > DEPTH_MAX) throw tooDeep();
    if (node.type === 'Array') {
      for (const { value } of node.elements) stack.push({ node: value, depth: depth + 1 });
    }
    if (node.type !== 'Object') continue;
    const lines = new Map<string, number>();
    for (const { name, value } of node.members) {
      if (name.type === 'String') assertOneLine(name, text);
      const key = name.type === 'String' ? name.value : name.name;
      const earlier = lines.get(key);
      const { line } = name.loc.start;
      if (earlier !== undefined) throw duplicateKey(key, earlier, line);
      lines.set(key, line);
      stack.push({ node: value, depth: depth + 1 });
    }
  }
}

/** Rejects line breaks in strings, so that a missing quotation mark cannot silently swallow several lines. */
function assertOneLine({ loc }: StringNode, text: string): void {
  const at = text.slice(loc.start.offset, loc.end.offset).search(/\p{Cc}/u);
  if (at === -1) return;
  const where = `line ${loc.start.line} column ${loc.start.column + at}`;
  throw new JsonError(
    'malformed',
    `it is not JSON: the string at ${where} contains a line break or another control character`,
  );
}

function duplicateKey(key: string, first: number, second: number): JsonError {
  const where = first === second ? `line ${first}` : `lines ${first} and ${second}`;
  const name = JSON.stringify(key.slice(0, KEY_CHARACTERS_SHOWN));
  return new JsonError('key-twice', `it contains the key ${name} twice, in ${where}`, {
    hint: 'Remove the duplicate key.',
  });
}

function tooDeep(): JsonError {
  return new JsonError('too-deep', `objects and arrays are nested deeper than ${DEPTH_MAX} levels`);
}
