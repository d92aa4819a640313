/**
 * Returns an environment in which the program runs `script` just before it first renames a file. A restore does that
 * when its data is complete, but not yet at the destination. The script can use `fs` and `await`.
 */
export function atFirstRename(script: string): { readonly NODE_OPTIONS: string } {
  const hook = `
    import fs from 'node:fs';
    import { syncBuiltinESMExports } from 'node:module';
    const { rename } = fs.promises;
    let isFirst = true;
    fs.promises.rename = async (...names) => {
      if (isFirst) { isFirst = false; ${script} }
      return await rename(...names);
    };
    syncBuiltinESMExports();`;
  return { NODE_OPTIONS: `--import=data:text/javascript;base64,${Buffer.from(hook).toString('base64')}` };
}
