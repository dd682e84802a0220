/**
 * The frames of the relay (`relay.ts`). An envelope begins with a number that is no timestamp, which tells it from an
 * ordinary frame:
 *
 *   envelope  MARK, kind, destination, the nodes that have sent it (the origin first), body
 */
import { ByteDecodeError, ByteReader, ByteWriter } from '../../base/bytes.ts';
import type { NodeId } from '../../base/ids.ts';

export const ENVELOPE_MARK = -1;

/**
 * The body of `frame` is an ordinary frame. `probe` looks for a route, and `probeReply` confirms it. `check` and
 * `checkReply` test a direct link. The body of `check` is padding, and that of the other three is a `Greeting`.
 */
const KINDS = ['frame', 'probe', 'probeReply', 'check', 'checkReply'] as const;

export interface Envelope {
  readonly kind: (typeof KINDS)[number];
  readonly to: NodeId;
  readonly path: readonly NodeId[];
  readonly body: Uint8Array;
}

/** What the hello of a direct connection would tell the peer. */
export interface Greeting {
  /** Changes whenever the sender loses the receiver, or restarts. */
  readonly session: number;
  readonly introduction: string;
}

export function encodeEnvelope({ kind, to, path, body }: Envelope): Uint8Array {
  const writer = new ByteWriter(64 + body.length);
  writer.f64(ENVELOPE_MARK);
  writer.u8(KINDS.indexOf(kind));
  writer.varint(to);
  writer.varint(path.length);
  for (const node of path) writer.varint(node);
  writer.raw(body);
  return writer.view();
}

/** Decodes what follows the mark. */
export function decodeEnvelope(reader: ByteReader): Envelope {
  const kind = KINDS[reader.u8()];
  if (kind === undefined) throw new ByteDecodeError('unknown kind of envelope');
  const to = reader.varint() as NodeId;
  const path: NodeId[] = [];
  for (let left = reader.varint(); left > 0; left--) path.push(reader.varint() as NodeId);
  return { kind, to, path, body: reader.raw(reader.remaining) };
}

export function encodeGreeting({ session, introduction }: Greeting): Uint8Array {
  const writer = new ByteWriter();
  writer.f64(session);
  writer.text(introduction);
  return writer.view();
}

export function decodeGreeting(body: Uint8Array): Greeting {
  const reader = new ByteReader(body);
  return { session: reader.f64(), introduction: reader.text() };
}
