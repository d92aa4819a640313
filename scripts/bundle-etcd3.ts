import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import path from 'node:path';
import type { Plugin } from 'esbuild';

const LOADING = /loadSync\)\(`\$\{__dirname\}\/\.\.\/proto\/rpc\.proto`/;

interface Protobuf {
  readonly Root: new () => { loadSync(file: string, options: { keepCase: true }): object };
}

/** etcd3 reads its .proto files when it is loaded. A bundle has no such files, so their definitions are built in. */
export const etcd3Protocol: Plugin = {
  name: 'etcd3-protocol',
  setup(build) {
    build.onLoad({ filter: /etcd3\/lib\/connection-pool\.js$/ }, async ({ path: file }) => {
      const source = await readFile(file, 'utf8');
      if (!LOADING.test(source)) throw new Error('etcd3 no longer loads its .proto files in the known way');
      const { Root } = createRequire(file)('protobufjs') as Protobuf;
      const definitions = new Root().loadSync(path.join(file, '../../proto/rpc.proto'), { keepCase: true });
      return { contents: source.replace(LOADING, () => `fromJSON)(${JSON.stringify(definitions)}`) };
    });
  },
};
