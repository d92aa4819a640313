import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { decodeText, TextError } from '../../src/text/decoded-text.ts';

const TEXT = '{"rack": "Süd 1",\n"zone": "中"}\n';
const ON_WINDOWS = `\uFEFF${TEXT.replaceAll('\n', '\r\n')}`;

describe('a text file', () => {
  it.each([
    ['plain UTF-8', Buffer.from(TEXT)],
    ['UTF-8 with a byte order mark and CRLF', Buffer.from(ON_WINDOWS)],
    ['UTF-16, little-endian', Buffer.from(ON_WINDOWS, 'utf16le')],
    ['UTF-16, big-endian', Buffer.from(ON_WINDOWS, 'utf16le').swap16()],
  ])('is decoded from %s', (_, bytes) => {
    expect(decodeText(bytes, 'the file')).toBe(TEXT);
  });

  it('has no byte order marks, even if files were concatenated', () => {
    const parts = Buffer.concat([Buffer.from('\uFEFFone\r\n'), Buffer.from('\uFEFFtwo\r\n')]);
    expect(decodeText(parts, 'the file')).toBe('one\ntwo\n');
  });

  it('may be empty, and may contain U+FFFD', () => {
    expect(decodeText(new Uint8Array(), 'the file')).toBe('');
    expect(decodeText(Buffer.from('a\uFFFDb'), 'the file')).toBe('a\uFFFDb');
  });

  it.each([
    ['Latin-1', Buffer.from('pässword', 'latin1')],
    ['UTF-8 that is cut off', Buffer.from([0x61, 0xc3])],
    ['UTF-16 that is cut off', Buffer.from([0xff, 0xfe, 0x7b])],
    ['UTF-16 without a byte order mark', Buffer.from('password', 'utf16le')],
    ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x7b, 0, 0, 0])],
    ['a binary key', createHash('sha256').update('a key').digest()],
  ])('is rejected, and not quoted, if it holds %s', (_, bytes) => {
    expect(() => decodeText(bytes, 'the file')).toThrow(TextError);
    expect(() => decodeText(bytes, 'the file')).toThrow(/^the file is not text in UTF-8$/);
  });
});
