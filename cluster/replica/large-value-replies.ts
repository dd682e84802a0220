/** The large values (base/kv/value-references.ts) in a replica's replies. */
import { FETCHED_BYTES, mayHaveReferences, wantedOf } from '../../base/kv/whole-rows.ts';
import type { TableFence } from '../../base/kv/kv-txn.ts';
import {
  type LargeValue,
  beginsWithReferences,
  totalSize,
  withContents,
} from '../../base/kv/value-references.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { thenMaybe } from '../../base/maybe-promise.ts';
import type { Key } from '../../base/span.ts';
import { run, type Steps } from '../../base/steps.ts';
import { ignoreDamagedEntry } from '../../storage/engine/engine.ts';
import { readLargeValues, readLiveValues } from '../../storage/mvcc/large/read-values.ts';
import type { RangeReply } from '../protocol/replies.ts';
import type { LargeValuesRequest, RangeRequest } from '../protocol/requests.ts';
import type { Replica, ReplicaHost } from './replica.ts';
import { ifStillReadable } from './state-read.ts';
import { TS_MAX } from '../../base/timestamp.ts';

type Host = Pick<ReplicaHost, 'mvcc' | 'env'>;

/** Any stored piece is right, whatever the state of its replica. After damage, the values count as missing. */
export function* localLargeValues(
  mvcc: Host['mvcc'],
  references: readonly LargeValue[],
): Steps<readonly (Uint8Array | undefined)[]> {
  try {
    return yield* readLargeValues(mvcc, references);
  } catch (error) {
    ignoreDamagedEntry(error);
    return references.map(() => undefined);
  }
}

export function largeValuesAt(
  replica: Replica,
  { references }: LargeValuesRequest,
): MaybePromise<RangeReply> {
  const reply = thenMaybe(
    run(readLargeValues(replica.host.mvcc, references)),
    (values): RangeReply => {
      const missing = references.find((_, i) => values[i] === undefined);
      if (missing === undefined) return { kind: 'values', values, closedBehind: undefined };
      // A follower that has applied the row before its leader may have supplied the reference.
      return missing.ts < replica.state.threshold
        ? { kind: 'tooOld' }
        : { kind: 'unavailable', reason: 'its leader lacks a large value of a row' };
    },
  );
  return ifStillReadable(replica, TS_MAX, reply);
}

/**
 * Adds the large values that a read needs to its reply, which saves another node a round trip. The gateway fetches
 * those that are left out: all in a packed reply, those of old versions, and all beyond `FETCHED_BYTES`. It can then
 * reserve their memory first.
 */
export function withLargeValues(host: Host, request: RangeRequest, reply: RangeReply): RangeReply {
  if (reply.kind === 'values' && request.kind === 'get' && request.isVersioned !== true) {
    if (!reply.values.some(beginsWithReferences)) return reply;
    const fill = fillerOf(host, request.fences);
    return {
      ...reply,
      values: reply.values.map((value, i) => value && fill(request.keys[i], value)),
    };
  }
  if (reply.kind === 'rows' && request.kind === 'scan' && mayHaveReferences(reply.rows)) {
    const fill = fillerOf(host, request.fences);
    return {
      ...reply,
      rows: reply.rows.map(({ key, value }) => ({ key, value: fill(key, value) })),
    };
  }
  if (reply.kind === 'locked' && request.kind === 'lock' && mayHaveReferences(reply.rows)) {
    const fill = fillerOf(host, request.fences);
    const keys = [...request.keys, ...request.alsoRead];
    // A reply that stops at a limit has fewer rows, whose keys are not obvious.
    if (keys.length !== reply.rows.length) return reply;
    const rows = reply.rows.map((row, i) => ({
      ...row,
      value: row.value && fill(keys[i], row.value),
    }));
    return { ...reply, rows };
  }
  return reply;
}

function fillerOf(
  { mvcc, env }: Host,
  fences: readonly TableFence[],
): (key: Key | undefined, value: Uint8Array) => Uint8Array {
  let bytes = 0;
  return (key, value) => {
    // A read without a fence does not say which values it needs.
    if (key === undefined || bytes >= FETCHED_BYTES.value || fences.length !== 1) return value;
    const wanted = wantedOf(key, value, fences[0]);
    if (bytes + totalSize(wanted) > FETCHED_BYTES.value) return value;
    try {
      const contents = readLiveValues(mvcc, wanted);
      if (contents === undefined) return value;
      bytes += totalSize(wanted);
      env.counters.largeValuesRead += wanted.length;
      return withContents(value, wanted, contents);
    } catch (error) {
      ignoreDamagedEntry(error);
      return value;
    }
  };
}
