/**
 * Records rejected clients. Each rejection counts against the client's address, and the log gives the reason, which the
 * client is not told.
 */
import { parseIp } from '../../../../base/ip-address.ts';
import type { LoginHost } from './client-login.ts';

/** Number of rejections per address that are all logged. After that, only one in `LOGGED_EVERY` is logged. */
const LOGGED_MAX = 10;
const LOGGED_EVERY = 100;

export interface Refusal {
  /** Undefined for a connection over a Unix socket. */
  readonly address: string | undefined;
  /** Undefined if the client has not sent a user name. */
  readonly user: string | undefined;
  readonly reason: string;
  readonly by: 'sql' | 'http' | 'etcd';
}

export function noteRefusal(
  { env, wrongTries }: Pick<LoginHost, 'env' | 'wrongTries'>,
  { address, user, reason, by }: Refusal,
): void {
  const tries = wrongTries.add(address === undefined ? undefined : parseIp(address));
  if (tries > LOGGED_MAX && tries % LOGGED_EVERY !== 0) return;
  env.log.warn({ address, user, reason, tries }, `${by}: a client is refused`);
}
