/**
 * Identifies the client of an HTTP request. Also has the two checks that keep other websites from using a browser's
 * access: one against cross-site request forgery, and one against DNS rebinding.
 */
import { parseIp } from '../../../base/ip-address.ts';
import type { Caller } from '../console/calls.ts';
import { isVisit } from '../console/routes.ts';
import type { HttpAnswer, HttpRequest } from '../../../base/env/http.ts';

const PROXY_HEADERS: readonly string[] = [
  'forwarded',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-real-ip',
  'via',
];

export function callerOf(request: HttpRequest, login: Caller['login']): Caller {
  const { address, isOwnMachine, encryption } = request;
  const isForwarded = PROXY_HEADERS.some((name) => request.header(name) !== undefined);
  return { address, isOwnMachine, isForwarded, encryption, login };
}

export function rejectCrossSite(request: HttpRequest): HttpAnswer | undefined {
  if (!isFromOtherSite(request) || isVisit(request)) return undefined;
  return text(403, 'cross-site requests are not allowed: open this address directly');
}

/**
 * Detects a cross-site request from the `Sec-Fetch-Site` and `Origin` headers. Browsers send them, and other clients do
 * not.
 */
function isFromOtherSite(request: HttpRequest): boolean {
  const site = request.header('sec-fetch-site') ?? 'none';
  if (site !== 'none' && site !== 'same-origin') return true;
  const origin = request.header('origin');
  if (origin === undefined) return false;
  const scheme = request.isEncrypted ? 'https' : 'http';
  return origin.toLowerCase() !== `${scheme}://${request.header('host') ?? ''}`.toLowerCase();
}

/**
 * Rejects a request whose `Host` is not a name of this machine. This stops DNS rebinding, where another site points its
 * own name at this machine so that the browser treats requests as same-origin.
 */
export function rejectUnknownHost(
  request: Pick<HttpRequest, 'header'>,
  isOwnName: (name: string) => boolean,
): HttpAnswer | undefined {
  // Every browser sends `Host`, so a request without it is allowed.
  const name = request.header('host')?.replace(/:\d*$/, '').toLowerCase();
  if (name === undefined || name === 'localhost' || isOwnName(name)) return undefined;
  if (parseIp(name.replace(/^\[(.*)\]$/, '$1')) !== undefined) return undefined;
  return text(403, 'unknown host name in the request: use localhost or an IP address');
}

export function text(status: number, line: string): HttpAnswer {
  return { status, type: 'text/plain', body: `${line}\n` };
}
