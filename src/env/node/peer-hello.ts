/**
 * What nodes say to each other before anything else, as lines of text in a frame. Whoever dials says hello: who it is, and
 * whom it means to reach. Whoever does not want to talk to the other says why, and ends the connection, so that both logs
 * have it. Releases before this one say less in their hello, and do not listen for a refusal.
 */
import type { NodeId } from '../../base/ids.ts';
import { withLength } from './frame-splitter.ts';

/**
 * Of all that nodes say to each other, snapshots of ranges included: to be raised with every change that a node of the
 * release before would misread. Nodes of different versions refuse each other.
 */
export const PROTOCOL = 3;
/** What is said instead as long as the members of a cluster have never changed: so long older programs can take part. */
export const FIXED_MEMBERS_PROTOCOL = 2;
export const HELLO_BYTES_MAX = 1024;

const MAGIC = /^quorate(\d+)$/;
const ID = /^\d{1,9}$/;
const REFUSAL = 'refused';
/** What others say comes into the log. */
const UNPRINTABLE = /\p{C}/gu;

export interface Hello {
  readonly protocol: number;
  readonly clusterId: string;
  /** As it was written: perhaps no member. */
  readonly from: string;
  /** Undefined: an older release does not say it. */
  readonly to: string | undefined;
  /** What it says of itself besides; empty: nothing. */
  readonly introduction: string;
  /** The newest protocol that its program knows. */
  readonly newest: number;
}

export function encodeHello(of: {
  readonly protocol: number;
  readonly clusterId: string;
  readonly from: NodeId;
  readonly to: NodeId;
  readonly introduction: string;
}): Buffer {
  const { protocol, clusterId, from, to, introduction } = of;
  const lines = [`quorate${protocol}`, clusterId, from, to, introduction, PROTOCOL];
  return withLength(Buffer.from(lines.join('\n')));
}

/** Undefined: it is something else. */
export function decodeHello(frame: Buffer): Hello | undefined {
  const [magic = '', clusterId = '', from = '', to, introduction = '', known = ''] = linesOf(frame);
  const protocol = Number(MAGIC.exec(magic)?.[1] ?? 0);
  if (protocol === 0 || !ID.test(from)) return undefined;
  const newest = ID.test(known) ? Number(known) : protocol;
  return { protocol, clusterId, from, to, introduction, newest };
}

/** Why a node does not talk to the one that says this, in a sentence that both understand; undefined: it does. */
export function helloProblem(
  { protocol, newest, clusterId, from, to }: Hello,
  own: {
    /** Which this node speaks. */
    readonly protocol: number;
    readonly self: NodeId;
    readonly clusterId: string;
    readonly members: readonly NodeId[];
    readonly isStruckOff: (id: number) => boolean;
  },
): string | undefined {
  const self = String(own.self);
  const advice = 'look at the addresses in --init-nodes';
  if (clusterId !== own.clusterId) {
    return `node ${from} is of the cluster "${clusterId}", node ${self} of "${own.clusterId}": ${advice}`;
  }
  if (to !== undefined && to !== self) {
    return `node ${from} has reached node ${self} in place of node ${to}: ${advice}`;
  }
  if (from === self) return `two nodes say that they are node ${self}: each has an --id of its own`;
  if (own.isStruckOff(Number(from))) return struckOffReason(from);
  if (!own.members.some((id) => String(id) === from)) {
    const cause =
      protocol === PROTOCOL
        ? `if it has joined while node ${self} was away, that one learns so from the others, or by --join`
        : 'all nodes need the same --init-nodes';
    return `node ${from} is no member that node ${self} knows: ${cause}`;
  }
  const isKnown = protocol >= FIXED_MEMBERS_PROTOCOL && protocol <= PROTOCOL;
  if (isKnown && newest >= own.protocol) return undefined;
  if (isKnown) {
    return `node ${from} runs a version that knows no changes of members: start it with the program of node ${self}`;
  }
  const which = protocol > PROTOCOL ? 'a newer' : 'an older';
  return (
    `node ${from} runs ${which} version than node ${self}: ` +
    'stop all nodes, then start them all with the same program'
  );
}

/** The one reason for a refusal that ends who is refused. */
export function struckOffReason(id: NodeId | string): string {
  return `node ${id} has been struck off: it is no member of the cluster any more`;
}

export function encodeRefusal(reason: string): Buffer {
  const bytes = Buffer.from(`${REFUSAL}\n${reason}`).subarray(0, HELLO_BYTES_MAX);
  return withLength(bytes);
}

/** The reason; undefined: it is something else. */
export function decodeRefusal(frame: Buffer): string | undefined {
  const [magic, reason] = linesOf(frame);
  return magic === REFUSAL ? reason : undefined;
}

function linesOf(frame: Buffer): string[] {
  const lines = frame.toString('utf8').split('\n');
  return lines.map((line) => line.replace(UNPRINTABLE, '?'));
}
