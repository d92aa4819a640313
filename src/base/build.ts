/** Set by `scripts/build.ts`. Undefined when running directly from source. */
declare const __ETCD_MESOS_BUILD__: string | undefined;

/** The release version. A test checks that it matches package.json. */
export const VERSION = '0.10.0';

/** A 12-digit hex hash of the source files and the lockfile. In an unbundled checkout, the value is `source`. */
export const BUILD_ID = typeof __ETCD_MESOS_BUILD__ === 'string' ? __ETCD_MESOS_BUILD__ : 'source';

/** How a running scheduler or proxy names its software. */
export const BUILD: string = `${VERSION} (${BUILD_ID})`;
