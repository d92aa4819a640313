import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { Etcd3 } from 'etcd3';

/* Speaks the protocol of ../program.ts with Node's etcd3. */

const clients = new Map<string, Etcd3>();

function connect(name: string, url: string): Etcd3 {
  const credentials = {
    rootCertificate: readFileSync('ca.pem'),
    certChain: readFileSync('app.crt'),
    privateKey: readFileSync('app.key'),
  };
  // Clients with equal options would share one connection.
  const grpcOptions = { 'grpc.primary_user_agent': name };
  return new Etcd3({ hosts: url, grpcOptions, ...(url.startsWith('https:') && { credentials }) });
}

async function obey(
  key: string,
  verb: string,
  argument: string,
  fail: (error: Error) => void,
): Promise<string> {
  if (verb === 'connect') clients.set(key, connect(key, argument));
  const client = clients.get(key.replace(/\/.*/, ''));
  if (client === undefined) throw new Error('not connected');
  switch (verb) {
    case 'watch': {
      const watcher = await client.watch().key(key).create();
      watcher.on('put', () => console.log(key, 'changed')).on('error', fail);
      return '';
    }
    case 'lease':
      await client.lease(Number(argument)).on('lost', fail).put(key).exec();
      return '';
    case 'lock':
      await client.lock(key).ttl(Number(argument)).acquire();
      return '';
    default:
      return (await client.put(key).exec()).header.member_id;
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const [key = '', verb = '', argument = ''] = line.split(' ');
  const fail = (error: Error): void => console.log(key, 'failed', error.message);
  obey(key, verb, argument, fail).then((detail) => console.log(key, 'ok', detail), fail);
}
