/** Carries the API token where `Authorization` is not available, because DC/OS's Admin Router needs it for itself. */
export const TOKEN_HEADER = 'x-etcd-mesos-token';

/** Whether the value of an `Authorization` header is a DC/OS login, which is meant for the Admin Router. */
export function isDcosLogin(authorization: string | undefined): boolean {
  return /^token=/i.test(authorization ?? '');
}
