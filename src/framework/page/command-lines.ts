import type { NextStep } from '../../assessment/phrase.ts';
import { urlForTokens } from '../../assessment/tls-status.ts';
import { type Message, sentences } from '../../base/message.ts';
import { quote } from '../../base/shell-quote.ts';
import { needOf, tokenPlaceholder } from '../../protocol/api/command-needs.ts';
import type { PublishedView } from '../../protocol/api/view.ts';

export interface PageView extends PublishedView {
  /** Whether an operator has configured API tokens. If not, the scheduler takes changes only from its own host. */
  readonly hasTokens?: boolean;
}

export interface CommandLines {
  readonly advice: Message;
  readonly plain: string;
  readonly dcos: string;
}

// The page cannot know the reader's files. So it names their variables, with the README's files as defaults.
const TOKEN_FILE = ` --token-file "\${ETCD_MESOS_TOKEN_FILE:-admin.token}"`;
const ORDER_KEY_FILE = ` --order-key-file "\${ETCD_MESOS_ORDER_KEY_FILE:-order-key.pem}"`;

/** Adds the options that the command needs on this cluster. */
export function commandLinesOf(view: PageView, { advice, command }: NextStep): CommandLines {
  const name = quote(view.framework.name);
  const [plain, dcos] = [`etcd-mesos ${command}`, `dcos etcd --name=${name} ${command}`];
  const need = needOf(command);
  if (need === null) return { advice, plain, dcos: plain };
  if (need === 'members') {
    const key = view.tls?.servesTls === true ? ORDER_KEY_FILE : '';
    return { advice, plain: `${plain} --framework-name ${name}${key}`, dcos: dcos + key };
  }
  // A drill runs without a token, but its report would not be stored.
  const needsToken = tokenPlaceholder(command, 'none') !== null || command.startsWith('drill run');
  const url = URL.parse(view.scheduler.url);
  if (needsToken && view.hasTokens === false && url !== null) {
    const where = `No API token is configured, so run this as root or as the scheduler’s user on ${url.hostname}.`;
    url.hostname = url.hostname.startsWith('[') ? '[::1]' : '127.0.0.1';
    return {
      advice: sentences`${where} ${advice}`,
      plain: `${plain} --scheduler ${quote(url.origin)}`,
      dcos,
    };
  }
  const token = needsToken ? TOKEN_FILE : '';
  const scheduler = needsToken ? urlForTokens(view) : view.scheduler.url;
  return { advice, plain: `${plain} --scheduler ${quote(scheduler)}${token}`, dcos: dcos + token };
}
