import { expect, test } from 'vitest';
import { resolveOptions } from '../../../src/protocol/options/option-sources.ts';
import { OPTION_KEYS, optionSpec } from '../../../src/protocol/options/options.ts';
import { parseLenientJson } from '../../../src/text/json-text.ts';
import { renderOptionReference, renderOptionsFile } from './option-reference.ts';

test('docs/reference/options.md is up to date', async () => {
  await expect(renderOptionReference()).toMatchFileSnapshot('../../../docs/reference/options.md');
});

test('docs/reference/options.jsonc yields the defaults whether or not its lines are commented out', async () => {
  const text = renderOptionsFile();
  await expect(text).toMatchFileSnapshot('../../../docs/reference/options.jsonc');
  const complete = text.replaceAll(/^ {2}\/\/ (?=")/gm, '  ');
  const [asWritten, all] = [text, complete].map((written) => {
    const file = { name: 'options.jsonc', content: parseLenientJson(written) };
    return resolveOptions({ argv: [], environment: {}, file });
  });
  expect(Object.keys(parseLenientJson(complete) as object)).toHaveLength(
    OPTION_KEYS.filter((key) => !optionSpec(key).isHidden).length,
  );
  expect(all).toEqual(asWritten);
});
