/**
 * Binary encoding of Raft messages: one byte for the kind, then the fields, with entries in their stored form. Decoded
 * entries are copies, so that one entry does not keep a whole network frame in memory. Malformed input throws
 * `ByteDecodeError`.
 */
import { ByteDecodeError, ByteReader, ByteWriter } from '../../base/bytes.ts';
import type { NodeId } from '../../base/ids.ts';
import { appended } from '../../base/short-list.ts';
import type { Append, AppendReply, Entry, HeartbeatReply, Message } from './messages.ts';

const KINDS = [
  'append',
  'appendReply',
  'heartbeat',
  'heartbeatReply',
  'vote',
  'voteReply',
  'prevote',
  'prevoteReply',
  'timeoutNow',
] as const satisfies readonly Message['kind'][];

/** Bit flags in append and heartbeat replies. */
const IS_OK = 1;
const IS_NON_VOTING = 2;
/** The values of an optional last byte of those replies. */
const IS_CONGESTED = 1;
const IS_FULL = 2;

const writer = new ByteWriter(64 * 1024);

/** Returns a view of the encoded message, which the next call overwrites. */
export function encodeMessage(message: Message): Buffer {
  const out = writer;
  out.reset();
  out.u8(KINDS.indexOf(message.kind));
  out.varint(message.from);
  out.varint(message.to);
  out.varint(message.term);
  switch (message.kind) {
    case 'append':
      out.varint(message.prevIndex);
      out.varint(message.prevTerm);
      out.varint(message.commit);
      out.f64(message.sentAt);
      out.varint(message.entries.length);
      for (let i = 0; i < message.entries.length; i++) {
        const entry = message.entries[i] as Entry;
        out.varint(entry.term);
        out.bytes(entry.data);
      }
      break;
    case 'appendReply':
      out.u8((message.isOk ? IS_OK : 0) | (message.abstains === true ? IS_NON_VOTING : 0));
      out.varint(message.index);
      out.varint(message.hintIndex);
      out.varint(message.hintTerm);
      out.f64(message.sentAt);
      if (message.isFull === true) out.u8(IS_FULL);
      else if (message.isCongested === true) out.u8(IS_CONGESTED);
      break;
    case 'heartbeat':
      out.varint(message.commit);
      out.f64(message.sentAt);
      break;
    case 'heartbeatReply':
      out.f64(message.sentAt);
      out.u8(message.abstains === true ? IS_NON_VOTING : 0);
      if (message.isFull === true) out.u8(IS_FULL);
      else if (message.isCongested === true) out.u8(IS_CONGESTED);
      break;
    case 'vote':
    case 'prevote':
      out.varint(message.lastIndex);
      out.varint(message.lastTerm);
      out.u8(message.isForced ? 1 : 0);
      break;
    case 'voteReply':
    case 'prevoteReply':
      out.u8(message.isGranted ? 1 : 0);
      break;
    case 'timeoutNow':
      break;
  }
  return out.view();
}

export function decodeMessage(bytes: Uint8Array): Message {
  const reader = new ByteReader(bytes);
  const kind = KINDS[reader.u8()];
  if (kind === undefined) throw new ByteDecodeError('unknown raft message');
  const from = reader.varint() as NodeId;
  const to = reader.varint() as NodeId;
  const term = reader.varint();
  switch (kind) {
    case 'append':
      return decodeAppend(reader, from, to, term);
    case 'appendReply': {
      const flags = reader.u8();
      const isOk = (flags & IS_OK) !== 0;
      const index = reader.varint();
      const hintIndex = reader.varint();
      const hintTerm = reader.varint();
      const sentAt = reader.f64();
      const reply = { kind, from, to, term, isOk, index, hintIndex, hintTerm, sentAt };
      return withStatus(reply, (flags & IS_NON_VOTING) !== 0, reader);
    }
    case 'heartbeat': {
      const commit = reader.varint();
      return { kind, from, to, term, commit, sentAt: reader.f64() };
    }
    case 'heartbeatReply': {
      const reply = { kind, from, to, term, sentAt: reader.f64() };
      return withStatus(reply, reader.u8() !== 0, reader);
    }
    case 'vote':
    case 'prevote': {
      const lastIndex = reader.varint();
      const lastTerm = reader.varint();
      return { kind, from, to, term, lastIndex, lastTerm, isForced: reader.u8() === 1 };
    }
    case 'voteReply':
    case 'prevoteReply':
      return { kind, from, to, term, isGranted: reader.u8() === 1 };
    case 'timeoutNow':
      return { kind, from, to, term };
  }
}

function withStatus(
  reply: AppendReply | HeartbeatReply,
  abstains: boolean,
  rest: ByteReader,
): Message {
  const status = rest.remaining > 0 ? rest.u8() : 0;
  if (status === IS_FULL) return { ...reply, abstains, isFull: true };
  if (abstains) return { ...reply, abstains };
  return status === IS_CONGESTED ? { ...reply, isCongested: true } : reply;
}

function decodeAppend(reader: ByteReader, from: NodeId, to: NodeId, term: number): Append {
  const prevIndex = reader.varint();
  const prevTerm = reader.varint();
  const commit = reader.varint();
  const sentAt = reader.f64();
  let entries: Entry[] = [];
  const count = reader.varint();
  for (let i = 1; i <= count; i++) {
    const entryTerm = reader.varint();
    const data = reader.retainedBytes();
    entries = appended(entries, { index: prevIndex + i, term: entryTerm, data });
  }
  return { kind: 'append', from, to, term, prevIndex, prevTerm, commit, sentAt, entries };
}
