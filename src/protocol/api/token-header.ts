/** Carries the API token through DC/OS's Admin Router, which needs the `Authorization` header for its own login. */
export const TOKEN_HEADER = 'x-etcd-mesos-token';

/** If a request has this header, the response has it too, with the caller's role or `none`. */
export const ROLE_HEADER = 'x-etcd-mesos-role';

/** Marks every response of `backup follow`, so that a command can say that it needs a scheduler. */
export const FOLLOWER_HEADER = 'x-etcd-mesos-follower';

/** Whether the value of an `Authorization` header is a DC/OS login, which is meant for the Admin Router. */
export function isDcosLogin(authorization: string | undefined): boolean {
  return /^token=/i.test(authorization ?? '');
}
