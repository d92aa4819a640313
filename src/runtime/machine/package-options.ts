import { decodeText } from '../../text/decoded-text.ts';
import { parseLenientJson } from '../../text/json-text.ts';
import type { PackageOptions } from '../http/cosmos.ts';
import { readSmallFile, readSmallStream } from './text-file.ts';

/** Reads the options of the DC/OS package from a file. As in the commands of other services, `stdin` is a special name. */
export async function readPackageOptions(file: string): Promise<PackageOptions> {
  const bytes = file === 'stdin' ? await readSmallStream(process.stdin, file) : await readSmallFile(file);
  const options = parseLenientJson(decodeText(bytes, file));
  if (typeof options === 'object' && options !== null && !Array.isArray(options))
    return options as PackageOptions;
  throw new Error('it must contain a JSON object, such as {"node": {"count": 5}}');
}
