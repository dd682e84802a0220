/**
 * Branded identifier types for nodes, ranges, transactions and commit attempts.
 *
 * An `AttemptId` is a string of 13 Latin-1 characters, which makes it a cheap map key. It starts with the gateway's HLC
 * at COMMIT, so ids sort by time and can be compared with the outcome horizon (TXN-12).
 */
import { assert } from './assert.ts';
import type { Timestamp } from './timestamp.ts';

declare const brand: unique symbol;

export type NodeId = number & { readonly [brand]: 'NodeId' };
export type RangeId = number & { readonly [brand]: 'RangeId' };
/** Identifies one attempt to commit a transaction. A retry gets a new id. */
export type AttemptId = string & { readonly [brand]: 'AttemptId' };
/**
 * Identifies a transaction across all its commit attempts, and names the owner of its locks. Other lock owners have one
 * too: an advisory lock, and a row program that waits at the leader.
 */
export type TxnId = string & { readonly [brand]: 'TxnId' };

export const ATTEMPT_ID_LENGTH = 13;

export const NODE_ID_MAX = 65535;

export function nodeId(value: number): NodeId {
  const isOne = Number.isSafeInteger(value) && value > 0 && value <= NODE_ID_MAX;
  assert(isOne, 'node id out of range');
  return value as NodeId;
}

export function rangeId(value: number): RangeId {
  assert(Number.isSafeInteger(value) && value > 0, 'range id out of range');
  return value as RangeId;
}

/** Builds an attempt id from the HLC (7 bytes), the node id (2 bytes) and a counter (4 bytes), all big-endian. */
export function makeAttemptId(at: Timestamp, node: NodeId, counter: number): AttemptId {
  // Build a flat string in a single call. Every transaction needs an id, and ids are compared and hashed often.
  const high = Math.floor(at / 0x100000000);
  const low = at % 0x100000000;
  return String.fromCharCode(
    (high >>> 16) & 255,
    (high >>> 8) & 255,
    high & 255,
    (low >>> 24) & 255,
    (low >>> 16) & 255,
    (low >>> 8) & 255,
    low & 255,
    (node >>> 8) & 255,
    node & 255,
    (counter >>> 24) & 255,
    (counter >>> 16) & 255,
    (counter >>> 8) & 255,
    counter & 255,
  ) as AttemptId;
}

/** Returns the timestamp in the id, normally the gateway's HLC at COMMIT. */
export function attemptTime(id: AttemptId): Timestamp {
  const high = (id.charCodeAt(0) << 16) | (id.charCodeAt(1) << 8) | id.charCodeAt(2);
  const low = (id.charCodeAt(4) << 16) | (id.charCodeAt(5) << 8) | id.charCodeAt(6);
  return ((high * 256 + id.charCodeAt(3)) * 0x1000000 + low) as Timestamp;
}

export function attemptNode(id: AttemptId | TxnId): NodeId {
  return (id.charCodeAt(7) * 256 + id.charCodeAt(8)) as NodeId;
}

/** Returns the node id and the 32-bit counter as one number. */
export function attemptSuffix(id: AttemptId): number {
  let suffix = 0;
  for (let i = 7; i < ATTEMPT_ID_LENGTH; i++) suffix = suffix * 256 + id.charCodeAt(i);
  return suffix;
}

export function attemptCounter(id: AttemptId): number {
  return attemptSuffix(id) % 0x100000000;
}

/** Returns the gateway of a transaction. A `TxnId` has the same layout as an `AttemptId`. */
export function txnNode(id: TxnId): NodeId {
  return attemptNode(id);
}

/** Formats the id as `time.node.counter` for logs and messages. */
export function formatAttemptId(id: AttemptId): string {
  return `${attemptTime(id)}.${attemptNode(id)}.${attemptCounter(id)}`;
}
