import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { decodeText, TextError } from '../../src/text/decoded-text.ts';
import { savedForms } from '../saved-forms.ts';

const TEXT = '{"rack": "Süd 1",\n"zone": "中"}\n';

function problemOf(bytes: Uint8Array): string {
  try {
    return `no problem: ${decodeText(bytes, 'the file')}`;
  } catch (error) {
    if (error instanceof TextError) return error.message;
    throw error;
  }
}

describe('a text file', () => {
  it.each(savedForms(TEXT))('is decoded from $form', ({ bytes }) => {
    expect(decodeText(bytes, 'the file').trimEnd()).toBe(TEXT.trimEnd());
  });

  it('has no byte order marks, even if files were concatenated', () => {
    const parts = Buffer.concat([Buffer.from('\uFEFFone\r\n'), Buffer.from('\uFEFFtwo\r\n')]);
    expect(decodeText(parts, 'the file')).toBe('one\ntwo\n');
  });

  it('may be empty, and may contain U+FFFD', () => {
    expect(decodeText(new Uint8Array(), 'the file')).toBe('');
    expect(decodeText(Buffer.from('a\uFFFDb'), 'the file')).toBe('a\uFFFDb');
  });

  it('is rejected with the position of the first byte that is not UTF-8', () => {
    const bytes = Buffer.concat([Buffer.from('first\r\nü\uFFFDé'), Buffer.from('K\u00f6ln', 'latin1')]);
    expect(problemOf(bytes)).toBe('the file contains an invalid UTF-8 byte (0xF6) in line 2, column 5');
    expect(problemOf(Buffer.from([0x61, 0xc3]))).toContain(
      'an invalid UTF-8 byte (0xC3) in line 1, column 2',
    );
  });

  it('is rejected if it is not text', () => {
    expect(problemOf(Buffer.from('abc\nde\0f'))).toContain('a zero byte in line 2, column 3');
    expect(problemOf(Buffer.from([0xff, 0xfe, 0, 0, 0x7b, 0, 0, 0]))).toContain('invalid UTF-16');
    expect(problemOf(Buffer.from([0xff, 0xfe, 0x7b]))).toContain('invalid UTF-16');
  });
});

it('nobody is told to save a binary key as text', () => {
  const key = createHash('sha256').update('a key').digest();
  expect(() => decodeText(key, 'key')).toThrow(
    expect.objectContaining({ hint: expect.stringContaining('64 hex digits') }),
  );

  const latin1 = Buffer.from('{"framework-name": "über"}', 'latin1');
  expect(() => decodeText(latin1, 'file')).toThrow(
    expect.objectContaining({ hint: expect.stringContaining('as UTF-8') }),
  );
});
