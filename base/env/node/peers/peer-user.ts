/**
 * Authenticates peers on one machine that have no certificates. The other end of a loopback connection must belong to
 * this node's operating system user or to root, who can both read the data directory anyway. Only Linux can tell.
 */
import type net from 'node:net';
import { endianness } from 'node:os';
import process from 'node:process';
import { isOwnMachine, parseIp } from '../../../ip-address.ts';
import { readSocketTable } from '../net/socket-table.ts';
import type { PeerCertificates } from './peer-tls.ts';

export interface PeerTrust {
  /** If set, connections use mutual TLS, and only nodes with a valid certificate are accepted. */
  readonly certificates: PeerCertificates | undefined;
  /** True if every user may act as a peer without a certificate. */
  readonly isNetworkInsecure: boolean;
}

interface Connection {
  readonly localAddress: string | undefined;
  readonly localPort: number | undefined;
  readonly remoteAddress: string;
  readonly remotePort: number | undefined;
}

/**
 * Captures a socket's own end, its other end, its state, its user and its inode. An end is the last 32 bits of the
 * address and the port, so an IPv4-mapped address looks like the plain one.
 */
const SOCKET_LINE = /: \w*?(\w{8}:\w{4}) \w*?(\w{8}:\w{4}) (\w\w) \S+ \S+ \S+ +(\d+) +\d+ (\d+) /g;
const LISTENING = '0A';
/** The states of a connection that its listener may not have accepted yet: established, and SYN received. */
const OPEN = new Set(['01', '03']);
const ROOT = 0;

/**
 * Checks the user of a new connection without TLS. Passes the reason for a refusal to `onChecked`, or undefined. If the
 * user cannot be found, it closes the connection instead, and the peer tries again.
 */
export function checkPeerUser(
  socket: net.Socket,
  { isNetworkInsecure }: PeerTrust,
  onChecked: (problem: string | undefined) => void,
): void {
  const { localAddress, localPort, remoteAddress, remotePort } = socket;
  const own = process.geteuid?.();
  if (remoteAddress === undefined) socket.destroy();
  else if (isNetworkInsecure || own === undefined || !isOwnMachine(remoteAddress))
    onChecked(undefined);
  else {
    const judge = (table: string): void => {
      if (socket.destroyed) return;
      const users = usersOf({ localAddress, localPort, remoteAddress, remotePort }, table);
      const other = users?.find((user) => user !== own && user !== ROOT);
      if (users?.length === 0) socket.destroy();
      else onChecked(other === undefined ? undefined : refusal(own, other));
    };
    readSocketTable().then(judge, () => socket.destroy());
  }
}

/** Returns the users who may own the other end of a loopback connection, or undefined if the system lists no sockets. */
export function usersOf(connection: Connection, table: string): number[] | undefined {
  const near = endOf(connection.localAddress, connection.localPort);
  const far = endOf(connection.remoteAddress, connection.remotePort);
  const wildcard = endOf('0.0.0.0', connection.remotePort);
  const listeners: number[] = [];
  let isListed = false;
  let isInBacklog = false;
  for (const [, own, other, state = '', user, inode] of table.matchAll(SOCKET_LINE)) {
    isListed = true;
    if (state === LISTENING) {
      if (own === far || own === wildcard) listeners.push(Number(user));
    } else if (own === far && other === near) {
      // A socket without an inode is not accepted yet, or is closed. The table may then show root as its user.
      if (inode !== '0') return [Number(user)];
      isInBacklog ||= OPEN.has(state);
    }
  }
  if (!isListed) return undefined;
  return isInBacklog ? listeners : [];
}

/** The table prints each word of an address in the machine's byte order. */
function endOf(address = '', port = 0): string {
  const word = Buffer.alloc(4);
  word[`writeUInt32${endianness()}`](Number((parseIp(address)?.value ?? 0n) & 0xffffffffn));
  return `${word.toString('hex')}:${port.toString(16).padStart(4, '0')}`.toUpperCase();
}

function refusal(own: number, other: number): string {
  return (
    `nodes without certificates must run as one user, but these processes have the user ids ${own} and ${other}: ` +
    'start all nodes as the same user, or with --certs DIR'
  );
}
