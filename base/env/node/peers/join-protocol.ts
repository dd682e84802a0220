/**
 * The protocol for bootstrap and joining, spoken on a member's peer port by a node that is not a peer yet. It has two
 * requests: which cluster the member belongs to, and whether the sender may join it. The member responds and closes the
 * connection.
 */
import { once } from 'node:events';
import net from 'node:net';
import tls from 'node:tls';
import { FrameSplitter, withLength } from './frame-splitter.ts';
import { decodeRefusal } from './peer-hello.ts';
import { certificateProblem, connectSecurely } from './peer-tls.ts';
import { type PeerTrust, checkPeerUser } from './peer-user.ts';
import { RELEASE_VERSION } from '../../../version.ts';

export interface Cluster {
  readonly id: string;
  /** The founding members, as `1=HOST:PORT,...`. */
  readonly founders: string;
  /** The membership record as one line of JSON. Empty if membership has never changed. */
  readonly roster: string;
}

interface Address {
  readonly host: string;
  readonly port: number;
}

export interface JoinRequest extends Address {
  readonly clusterId: string;
}

export interface ReceivedJoinRequest extends JoinRequest {
  readonly release: number;
}

export interface JoinResponse {
  /** `later` means that a retry, or a request to another member, may succeed. */
  readonly kind: 'admitted' | 'refused' | 'later';
  /** One line: the admission as JSON, or the reason why the node was not admitted. */
  readonly text: string;
}

/** The handler with which a member answers bootstrap and join requests. */
export interface JoinHandler {
  cluster(): Cluster;
  admit(application: JoinRequest): Promise<JoinResponse>;
}

/**
 * A request that got no valid response. `problem` describes the cause. It is undefined if nothing listens there yet, or
 * that node is itself waiting to join.
 */
export interface NoResponse {
  readonly problem: string | undefined;
}

const CLUSTER_QUERY = 'quorate: which cluster?';
const CLUSTER_INFO = 'quorate cluster';
const JOIN_REQUEST = 'quorate: may I join?';
const JOIN_RESPONSE = 'quorate verdict';
const KINDS: readonly JoinResponse['kind'][] = ['admitted', 'refused', 'later'];
/** Large enough for the membership record of a few thousand nodes. */
const ANSWER_BYTES_MAX = 1 << 20;
const ANSWER_MAX_MS = 2000;
const JOIN_TIMEOUT_MS = 15_000;

export function isClusterQuery(frame: Buffer): boolean {
  return frame.toString('latin1') === CLUSTER_QUERY;
}

export function encodeClusterInfo({ id, founders, roster: membership }: Cluster): Buffer {
  return framed([CLUSTER_INFO, id, founders, membership]);
}

/** Decodes a join request. Returns undefined if the frame is not a valid one. */
export function decodeJoinRequest(frame: Buffer): ReceivedJoinRequest | undefined {
  const [magic, clusterId = '', host = '', port = '', sent = ''] = frame
    .toString('utf8')
    .split('\n');
  const isAddress = /^[\w.:%-]{1,253}$/.test(host) && /^[1-9]\d{0,4}$/.test(port);
  if (magic !== JOIN_REQUEST || !isAddress || Number(port) > 65535) return undefined;
  // Version 3 sends no version, and is refused.
  const release = /^\d{1,9}$/.test(sent) ? Number(sent) : 3;
  return { clusterId, host, port: Number(port), release };
}

export function encodeJoinResponse({ kind, text }: JoinResponse): Buffer {
  return framed([JOIN_RESPONSE, kind, text]);
}

export async function requestClusterInfo(
  member: Address,
  trust: PeerTrust,
): Promise<Cluster | NoResponse> {
  const answer = await sendRequest(member, trust, [CLUSTER_QUERY], ANSWER_MAX_MS);
  if ('problem' in answer) return answer;
  const [magic, id, founders, membership = ''] = answer;
  if (magic !== CLUSTER_INFO || id === undefined || founders === undefined)
    return { problem: undefined };
  return { id, founders, roster: membership };
}

export async function requestJoin(
  member: Address,
  trust: PeerTrust,
  { clusterId, host, port }: JoinRequest,
): Promise<JoinResponse> {
  const lines = [JOIN_REQUEST, clusterId, host, String(port), String(RELEASE_VERSION)];
  const answer = await sendRequest(member, trust, lines, JOIN_TIMEOUT_MS);
  if ('problem' in answer) {
    const { problem } = answer;
    if (problem !== undefined) return { kind: 'refused', text: problem };
    return { kind: 'later', text: 'it does not answer' };
  }
  const [magic, status, text = ''] = answer;
  const kind = KINDS.find((each) => each === status);
  if (magic === JOIN_RESPONSE && kind !== undefined) return { kind, text };
  return { kind: 'refused', text: 'it does not use the Quorate peer protocol' };
}

/** Sends one request on a new connection, and returns the lines of the response. */
async function sendRequest(
  address: Address,
  trust: PeerTrust,
  lines: readonly string[],
  maxMs: number,
): Promise<readonly string[] | NoResponse> {
  const { certificates } = trust;
  const socket =
    certificates === undefined ? net.connect(address) : connectSecurely(certificates, address);
  socket.setTimeout(maxMs, () => socket.destroy(new Error('no answer')));
  try {
    await once(socket, certificates === undefined ? 'connect' : 'secureConnect');
    const { host } = address;
    const problem =
      socket instanceof tls.TLSSocket
        ? certificateProblem(socket, { other: host, self: 'this node', host })
        : await userProblem(socket, trust);
    if (problem !== undefined) return { problem };
    socket.write(framed(lines));
    const splitter = new FrameSplitter();
    for await (const chunk of socket) {
      splitter.push(chunk as Buffer);
      const frame = splitter.next(ANSWER_BYTES_MAX);
      if (frame === undefined) continue;
      if (frame === 'bad') return { problem: 'it does not use the Quorate peer protocol' };
      const refusal = decodeRefusal(frame);
      return refusal === undefined ? frame.toString('utf8').split('\n') : { problem: refusal };
    }
    return { problem: undefined };
  } catch (error) {
    const isPlain = (error as NodeJS.ErrnoException).code === 'ERR_SSL_WRONG_VERSION_NUMBER';
    return { problem: isPlain ? 'it does not use TLS, but this node does' : undefined };
  } finally {
    socket.destroy();
  }
}

function userProblem(socket: net.Socket, trust: PeerTrust): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    socket.once('error', reject).once('close', () => reject(new Error('closed')));
    checkPeerUser(socket, trust, resolve);
  });
}

function framed(lines: readonly string[]): Buffer {
  return withLength(Buffer.from(lines.join('\n')));
}
