/* Enables and disables etcd authentication over etcd's HTTP gateway, which every version has. */

export const ROOT = { name: 'root', password: 'a-password' };

/** Creates the root user and enables authentication, like `etcdctl auth enable`. */
export async function enableAuthentication(url: string): Promise<void> {
  await post(url, 'user/add', ROOT);
  await post(url, 'user/grant', { user: ROOT.name, role: 'root' });
  await reenableAuthentication(url);
}

/** Enables authentication in a cluster that already has the root user. */
export async function reenableAuthentication(url: string): Promise<void> {
  await post(url, 'enable', {});
}

/** Logs in as root and disables authentication, like `etcdctl auth disable`. */
export async function disableAuthentication(url: string): Promise<void> {
  const { token } = (await post(url, 'authenticate', ROOT)) as { readonly token: string };
  await post(url, 'disable', {}, token);
}

async function post(url: string, path: string, body: object, token?: string): Promise<unknown> {
  const response = await fetch(`${url}/v3/auth/${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
    headers: token === undefined ? {} : { authorization: token },
    signal: AbortSignal.timeout(5_000),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
  return JSON.parse(text);
}
