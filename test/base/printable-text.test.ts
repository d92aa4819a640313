import { describe, expect, it, test } from 'vitest';
import {
  excerpt,
  printable,
  printableAll,
  printableJson,
  responseExcerpt,
} from '../../src/base/printable-text.ts';

describe('printable replaces', () => {
  it.for([
    ['colours', '\u001b[31mred', '�[31mred'],
    ['new lines', 'node-1\nbackup 9 is whole', 'node-1�backup 9 is whole'],
    ['reversed writing', 'a\u202eb\u2066c', 'a�b�c'],
    ['other line breaks', 'a\u2028b\u0085c', 'a�b�c'],
    ['no ordinary text', 'Zürich 東京 🙂', 'Zürich 東京 🙂'],
  ] as const)('%s', ([, text, expected]) => {
    expect(printable(text)).toBe(expected);
  });

  it('characters at every depth of a value', () => {
    expect(printableAll({ a: ['x\ny', 1, null], b: { c: '\u0007' } })).toEqual({
      a: ['x�y', 1, null],
      b: { c: '�' },
    });
  });
});

test('printableJson escapes unprintable characters without changing the parsed value', () => {
  const value = { reason: 'a\u202eb \u{e0041} Zürich\n' };
  const json = printableJson(JSON.stringify(value, null, 2));
  expect(JSON.parse(json)).toEqual(value);
  expect(json).toContain(String.raw`a\u202eb \udb40\udc41 Zürich`);
});

test('an excerpt ends with the number of omitted characters', () => {
  expect(excerpt('a'.repeat(1_000))).toBe(`${'a'.repeat(200)}… (800 more characters)`);
});

test.for([
  [
    'a page',
    '<html>\r\n<head><title>502 Bad Gateway</title></head>\r\n<body><h1>502</h1></body>',
    '502 Bad Gateway',
  ],
  [
    'a sentence',
    'Client sent an HTTP request to an HTTPS server.\n',
    'Client sent an HTTP request to an HTTPS server.',
  ],
  ['two lines', 'Failed to validate\n  scheduler::Call', 'Failed to validate scheduler::Call'],
  ['nothing', ' \n', ''],
] as const)('the excerpt of a response with %s is one line of text', ([, answer, expected]) => {
  expect(responseExcerpt(answer)).toBe(expected);
});
