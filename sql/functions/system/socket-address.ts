/** The addresses of both ends of a client connection, for `inet_client_addr` and related functions. */

/** Each address is text such as `127.0.0.1:5432`, or undefined if the session has no network connection. */
export interface Addresses {
  readonly client: string | undefined;
  readonly server: string | undefined;
}

export interface SocketAddress {
  readonly host: string;
  readonly port: number;
}

/**
 * Parses `host:port`, or returns null if there is no address. An IPv4-mapped IPv6 address is converted to plain IPv4.
 */
export function socketAddress(text: string | undefined): SocketAddress | null {
  const colon = text?.lastIndexOf(':') ?? -1;
  if (text === undefined || colon < 0) return null;
  return {
    host: text.slice(0, colon).replace(/^::ffff:/, ''),
    port: Number(text.slice(colon + 1)),
  };
}
