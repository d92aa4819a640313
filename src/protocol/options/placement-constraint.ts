import { RE2JS, RE2JSSyntaxException } from 're2js';
import { invisibleIn } from '../../base/printable-text.ts';

/**
 * A Marathon-style placement constraint, as used by DC/OS services. Constraints can be written as JSON
 * (`[["rack","GROUP_BY","3"],["hostname","UNIQUE"]]`), as a single flat array (`["hostname","UNIQUE"]`) or as text
 * (`rack:GROUP_BY:3,hostname:UNIQUE`). In the text format, a backslash escapes `,`, `:` and itself.
 */
export interface PlacementConstraint {
  /** `hostname`, `@zone`, `@region` or the name of an agent attribute. */
  readonly field: string;
  readonly operator: PlacementOperator;
  readonly parameter: string | null;
}

/** The kind of parameter that each constraint operator takes. */
const PARAMETERS = {
  UNIQUE: 'none',
  MAX_PER: 'count',
  CLUSTER: 'optional-value',
  GROUP_BY: 'optional-count',
  LIKE: 'pattern',
  UNLIKE: 'pattern',
  IS: 'value',
  IS_NOT: 'value',
} as const;
export type PlacementOperator = keyof typeof PARAMETERS;
export const PLACEMENT_OPERATORS = Object.keys(PARAMETERS) as readonly PlacementOperator[];

const CONSTRAINTS_MAX = 16;
const TEXT_CHARS_MAX = 4096;
const FIELD_CHARS_MAX = 128;
/** The maximum length of a regular expression. RE2 matches in linear time, so no other limit is needed. */
const PATTERN_CHARS_MAX = 256;
const COUNT_MAX = 1000;

/** Parses constraints in any supported format. An empty string yields an empty list. */
export function parsePlacement(
  text: string,
): { readonly value: readonly PlacementConstraint[] } | { readonly problem: string } {
  try {
    if (text.length > TEXT_CHARS_MAX)
      throw new ConstraintError(`the value has more than ${TEXT_CHARS_MAX} characters`);
    const invisible = invisibleIn(text);
    if (invisible !== null)
      throw new ConstraintError(`the value contains an invisible character, ${invisible}`);
    const parts = text.trim().startsWith('[') ? fromJson(text) : fromWords(text.trim());
    if (parts.length > CONSTRAINTS_MAX) {
      throw new ConstraintError(
        `the value has ${parts.length} constraints; the maximum is ${CONSTRAINTS_MAX}`,
      );
    }
    return { value: parts.map(constraintOf) };
  } catch (error) {
    if (error instanceof ConstraintError) return { problem: error.message };
    throw error;
  }
}

/** The inverse of {@link parsePlacement}. */
export function formatPlacement(constraints: readonly PlacementConstraint[]): string {
  return JSON.stringify(
    constraints.map(({ field, operator, parameter }) =>
      parameter === null ? [field, operator] : [field, operator, parameter],
    ),
  );
}

/** Formats a constraint for display, such as `rack GROUP_BY 3`. */
export function describeConstraint({ field, operator, parameter }: PlacementConstraint): string {
  return parameter === null ? `${field} ${operator}` : `${field} ${operator} ${parameter}`;
}

/** Thrown for an invalid constraint, and caught by {@link parsePlacement}. */
class ConstraintError extends Error {}

function fromJson(text: string): readonly (readonly string[])[] {
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (cause) {
    throw new ConstraintError(`the value starts with "[" but is not JSON: ${(cause as Error).message}`);
  }
  const list = json as readonly unknown[];
  const isFlat = list.length > 0 && list.every((item) => !Array.isArray(item));
  return (isFlat ? [list] : list).map((item) => {
    const isWords =
      Array.isArray(item) && item.every((word) => typeof word === 'string' || typeof word === 'number');
    if (!isWords) throw new ConstraintError(`${JSON.stringify(item)} is not a list of strings`);
    return item.map(String);
  });
}

function fromWords(text: string): readonly (readonly string[])[] {
  if (text === '') return [];
  return splitUnescaped(text, ',', Number.POSITIVE_INFINITY).map((part) =>
    // The parameter may contain colons.
    splitUnescaped(part, ':', 3).map((word) => word.replaceAll(/\\([,:\\])/g, '$1').trim()),
  );
}

/** Splits at separators that are not escaped by a backslash. The backslashes are preserved. */
function splitUnescaped(text: string, separator: string, partsMax: number): readonly string[] {
  const parts: string[] = [];
  let part = '';
  for (let index = 0; index < text.length; index += 1) {
    const char = text.charAt(index);
    if (char === separator && parts.length + 1 < partsMax) {
      parts.push(part);
      part = '';
    } else {
      const escaped = char === '\\' ? text.charAt(index + 1) : '';
      part += char + escaped;
      index += escaped.length;
    }
  }
  return [...parts, part];
}

function constraintOf(words: readonly string[]): PlacementConstraint {
  const complain = (problem: string): never => {
    throw new ConstraintError(`constraint ${JSON.stringify(words.join(':'))}: ${problem}`);
  };
  if (words.length < 2 || words.length > 3) {
    return complain(
      `expected field:operator or field:operator:parameter, but the number of parts is ${words.length}`,
    );
  }
  const [field = '', operatorText = '', parameterText = ''] = words;
  const operator = PLACEMENT_OPERATORS.find((known) => known === operatorText.toUpperCase());
  if (operator === undefined) {
    return complain(
      `"${operatorText}" is not an operator; the operators are ${PLACEMENT_OPERATORS.join(', ')}`,
    );
  }
  return {
    field: fieldOf(field, complain),
    operator,
    parameter: parameterOf(operator, parameterText, complain),
  };
}

type Complain = (problem: string) => never;

function fieldOf(text: string, complain: Complain): string {
  if (text === '@hostname') return 'hostname';
  if (text === '') return complain('the field name is empty');
  if (text.length > FIELD_CHARS_MAX)
    return complain(`the field name has more than ${FIELD_CHARS_MAX} characters`);
  if (text.startsWith('@') && text !== '@zone' && text !== '@region') {
    return complain(`"${text}" is not a field; use hostname, @zone, @region or the name of an attribute`);
  }
  return text;
}

function parameterOf(operator: PlacementOperator, text: string, complain: Complain): string | null {
  const kind = PARAMETERS[operator];
  if (text === '') {
    if (kind === 'none' || kind === 'optional-count' || kind === 'optional-value') return null;
    return complain(`${operator} needs a parameter`);
  }
  switch (kind) {
    case 'none':
      return complain(`${operator} takes no parameter`);
    case 'count':
    case 'optional-count':
      if (/^\d{1,4}$/.test(text) && Number(text) >= 1 && Number(text) <= COUNT_MAX)
        return String(Number(text));
      return complain(`the parameter of ${operator} must be an integer from 1 to ${COUNT_MAX}`);
    case 'pattern':
      return patternOf(text, complain);
    case 'value':
    case 'optional-value':
      return text;
  }
}

function patternOf(text: string, complain: Complain): string {
  if (text.length > PATTERN_CHARS_MAX) {
    return complain(`the regular expression has more than ${PATTERN_CHARS_MAX} characters`);
  }
  try {
    RE2JS.compile(text);
    return text;
  } catch (error) {
    if (!(error instanceof RE2JSSyntaxException)) throw error;
    return complain(
      `"${text}" is not a valid RE2 regular expression (${error.message}); ` +
        'look-around and back references are not supported',
    );
  }
}
