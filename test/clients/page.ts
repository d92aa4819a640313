import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Cluster } from './init-cluster.ts';

const PAGE = readFileSync(join(import.meta.dirname, '../../docs/clients.md'), 'utf8');

/** Returns the page's first block in this language, with the addresses of the cluster's proxy. */
export function exampleIn(language: string, { addresses }: Cluster): string {
  const block =
    new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'ms').exec(PAGE)?.[1] ?? expect.unreachable(language);
  return block
    .replaceAll('2379', new URL(addresses.loopback).port)
    .replaceAll('unix:///var/lib/etcd-proxy-etcd/etcd.sock', addresses.socket);
}

/** Returns what the table of the section "After a recovery" says about a client. */
export function afterRecovery(client: string) {
  const rows = PAGE.slice(PAGE.indexOf('## After a recovery'))
    .split('\n')
    .map((line) => line.split('|').map((cell) => cell.trim()));
  const row = rows.find(([, name]) => name?.includes(client)) ?? expect.unreachable(client);
  const [, , writes = '', watches = '', waits = ''] = row;
  return { put: writes, lease: writes, lock: writes, watch: watches, 'old-watch': watches, wait: waits };
}
