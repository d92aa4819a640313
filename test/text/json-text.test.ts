import { describe, expect, it } from 'vitest';
import { parseLenientJson } from '../../src/text/json-text.ts';

describe('hand-written JSON', () => {
  it('is parsed', () => {
    expect(parseLenientJson('{"a": [1, {"b": "c"}, null], "b": {"a": 1}}')).toEqual({
      a: [1, { b: 'c' }, null],
      b: { a: 1 },
    });
  });

  it('may contain comments and trailing commas', () => {
    const text = '{ // a name\n "a": "http://b", /* and\n more */ "c": [1, 2,], }';
    expect(parseLenientJson(text)).toEqual({ a: 'http://b', c: [1, 2] });
  });

  it.each([
    ['{"size": 3,\n"size": 5}', 'it contains the key "size" twice, in lines 1 and 2'],
    ['{"node": {"a": 1, "a": 1}}', 'it contains the key "a" twice, in line 1'],
    ['{"a": 1, "\\u0061": 2}', 'it contains the key "a" twice, in line 1'],
    ['[{"a": 1}, {"a": 1, "a": 2}]', 'it contains the key "a" twice, in line 1'],
  ])('is rejected if it contains a key twice: %s', (text, message) => {
    expect(() => parseLenientJson(text)).toThrow(message);
  });

  it.each([
    ['{"a": 1 # one\n}', 'the first mistake is at line 1 column 9'],
    ['{"a": 1,\n, "b": 2}', 'the first mistake is at line 2 column 1'],
    ['{"a": \u201cb\u201d}', 'the first mistake is at line 1 column 7'],
    ['{"token": hunter2}', 'the first mistake is at line 1 column 11'],
    ['{"token": "hunter2\\x"}', 'the first mistake is at line 1 column 19'],
    ['{"a": "b\nc"}', 'the string at line 1 column 9 contains a line break or another control character'],
    ['{"a\nb": 1}', 'the string at line 1 column 4 contains a line break or another control character'],
    ['{"a": 1', 'the first mistake is at line 1 column 8'],
    ['\n', 'the first mistake is at line 1 column 1'],
  ])('is rejected with the position of the mistake: %j', (text, message) => {
    expect(() => parseLenientJson(text)).toThrow(new RegExp(`^it is not JSON: ${message}$`));
  });

  it('is rejected quickly if it is nested too deeply', () => {
    for (const depth of [60, 100_000]) {
      const text = `${'{"a":'.repeat(depth)}1${'}'.repeat(depth)}`;
      expect(() => parseLenientJson(text)).toThrow('nested deeper than 50 levels');
    }
  });
});
