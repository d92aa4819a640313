/** Encodes a text the way various editors, shells and Windows tools save it. All forms must parse identically. */
export function savedForms(text: string): readonly { readonly form: string; readonly bytes: Buffer }[] {
  const onWindows = text.replaceAll('\n', '\r\n');
  const bigEndian = (characters: string): Buffer => Buffer.from(characters, 'utf16le').swap16();
  return [
    { form: 'plain UTF-8', bytes: Buffer.from(text) },
    { form: 'UTF-8 with a byte order mark and CRLF', bytes: Buffer.from(`\uFEFF${onWindows}`) },
    { form: 'UTF-16, little-endian', bytes: Buffer.from(`\uFEFF${onWindows}`, 'utf16le') },
    { form: 'UTF-16, big-endian', bytes: bigEndian(`\uFEFF${onWindows}`) },
    { form: 'UTF-16 without a byte order mark', bytes: Buffer.from(onWindows, 'utf16le') },
    { form: 'trailing spaces and empty lines', bytes: Buffer.from(`${text}  \n\n`) },
  ];
}
