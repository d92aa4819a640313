import { jsonOf } from '../../base/body.ts';
import { withDeadline } from '../../base/deadline.ts';
import { parseZooKeeperUrl } from '../../base/zookeeper-url.ts';
import { ProxyError } from '../proxy-error.ts';
import { type Discovery, endpointsSchema, offerView, viewIn } from './sources.ts';

/** The delay before a retry. Also the interval for checking whether the view names a different ZooKeeper node. */
const RETRY_MS = 500;
const SESSION_MS_MAX = 2_000;

/** Watches the ZooKeeper node that the current view names, until `signal` aborts. */
export async function watchZooKeeper(discovery: Discovery, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await watchNode(discovery, signal);
    await discovery.clock.sleep(RETRY_MS, signal);
  }
}

/** Resolves when the view names another node. */
async function watchNode(discovery: Discovery, signal: AbortSignal): Promise<void> {
  const { clock, table, board } = discovery;
  const address = table.known.view?.zookeeper ?? '';
  const url = parseZooKeeperUrl(address);
  if (url === null) return board.noteUnused('zookeeper');
  const isCurrent = (): boolean => !signal.aborted && table.known.view?.zookeeper === address;
  const zooKeeper = discovery.openZooKeeper(url.servers);
  while (isCurrent()) {
    try {
      const session = await zooKeeper.session({ signal, waitMs: SESSION_MS_MAX });
      const { data, changed } = await withDeadline(clock, session.timeoutMs, signal, () =>
        session.watch(url.path),
      );
      const endpoints = endpointsSchema.safeParse(jsonOf(Buffer.from(data).toString('utf8')));
      if (!endpoints.success) throw new ProxyError('bad-response', `${address} holds no valid endpoints`);
      offerView(table, viewIn(endpoints.data, address, discovery), 'zookeeper', address);
      board.noteOk('zookeeper', address);
      await untilChanged(discovery, changed, isCurrent, signal);
    } catch (error) {
      if (!signal.aborted) board.noteFailure('zookeeper', error);
      await clock.sleep(RETRY_MS, signal);
    }
  }
  await zooKeeper.close();
}

async function untilChanged(
  { clock }: Discovery,
  changed: Promise<void>,
  isCurrent: () => boolean,
  signal: AbortSignal,
): Promise<void> {
  const woken = new AbortController();
  const wake = (): void => woken.abort();
  void changed.then(wake);
  signal.addEventListener('abort', wake);
  while (!woken.signal.aborted && isCurrent()) await clock.sleep(RETRY_MS, woken.signal);
  signal.removeEventListener('abort', wake);
}
