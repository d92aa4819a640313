import { readBody } from '../../base/body.ts';
import { parseLenientJson } from '../../text/json-text.ts';
import type { PackageOptions } from '../http/cosmos.ts';
import { readTextFile } from './text-file.ts';

const STDIN_BYTES_MAX = 1024 ** 2;

/** Reads the options of the DC/OS package from a file. As in the commands of other services, `stdin` is a special name. */
export async function readPackageOptions(file: string): Promise<PackageOptions> {
  // Input that is cut off at the limit is not valid JSON.
  const text =
    file === 'stdin' ? (await readBody(process.stdin, STDIN_BYTES_MAX)).text : await readTextFile(file);
  const options = parseLenientJson(text);
  if (typeof options === 'object' && options !== null && !Array.isArray(options))
    return options as PackageOptions;
  throw new Error('it must contain a JSON object, such as {"node": {"count": 5}}');
}
