import { Document, Scalar, type Tags, visit } from 'yaml';
import { printable, printableJson } from '../../base/printable-text.ts';
import { type JsonObject, jsonText } from '../../undo/kubernetes/exact-json.ts';
import type { ObjectFormatName } from './history-flags.ts';

/** One of kubectl's formats. A list is printed in parts, so that it may have any length. */
export interface ObjectFormat {
  single(object: JsonObject): string;
  readonly head: string;
  item(object: JsonObject, isFirst: boolean): string;
  tail(isEmpty: boolean): string;
}

const indented = (text: string, indent: string): string => text.replaceAll(/\n(?=.)/g, `\n${indent}`);

const json = (object: JsonObject): string => printableJson(jsonText(object, 4));

/** kubectl's parser drops the underscores, and then takes Go's syntax, which allows more than any YAML. */
const GO_NUMBER = /^[-+]?(0[box][-+]?[\da-f]+|(\.\d+|\d+(\.\d*)?)(e[-+]?\d+)?)$/i;

/** Only double quotes have escapes, and keep the spaces of a text that has nothing else. */
function needsQuotes(text: string): boolean {
  const line = text.replaceAll('\n', '');
  if (printable(line) !== line || line.trim() === '') return true;
  return text === '<<' || GO_NUMBER.test(text.replaceAll('_', ''));
}

function yaml(value: JsonObject | readonly JsonObject[]): string {
  // kubectl reads YAML 1.1, in which `no` is not text. Many other tools read 1.2.
  const options = {
    version: '1.1',
    compat: 'core',
    sortMapEntries: true,
    aliasDuplicateObjects: false,
    // As a merge key, `<<` would never get quotes.
    merge: false,
    customTags: (tags: Tags): Tags =>
      tags.filter((tag) => typeof tag === 'string' || !tag.tag.endsWith(':merge')),
  } as const;
  const document = new Document(value, options);

  visit(document, {
    Scalar: (_, node) => {
      if (typeof node.value === 'string' && needsQuotes(node.value)) node.type = Scalar.QUOTE_DOUBLE;
    },
  });

  const text = document.toString({
    indentSeq: false,
    lineWidth: 0,
    doubleQuotedAsJSON: true,
    directives: false,
  });
  // Unlike JSON, YAML has no surrogate pairs.
  const escapeAstral = (found: string): string =>
    printable(found) === found ? found : `\\U${(found.codePointAt(0) ?? 0).toString(16).padStart(8, '0')}`;
  return printableJson(text.replaceAll(/[\u{10000}-\u{10FFFF}]/gu, escapeAstral));
}

export const OBJECT_FORMAT: Readonly<Record<ObjectFormatName, ObjectFormat>> = {
  json: {
    single: (object) => `${json(object)}\n`,
    head: '{\n    "apiVersion": "v1",\n    "items": [',
    item: (object, isFirst) => (isFirst ? '' : ',') + indented(`\n${json(object)}`, ' '.repeat(8)),
    tail: (isEmpty) =>
      `${isEmpty ? '' : '\n    '}],\n    "kind": "List",\n    "metadata": {\n        "resourceVersion": ""\n    }\n}\n`,
  },
  yaml: {
    single: yaml,
    head: 'apiVersion: v1\nitems:',
    item: (object, isFirst) => (isFirst ? '\n' : '') + yaml([object]),
    tail: (isEmpty) => `${isEmpty ? ' []\n' : ''}kind: List\nmetadata:\n  resourceVersion: ""\n`,
  },
};
