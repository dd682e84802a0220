/**
 * Determines the participants of a commit: groups a transaction's reads, writes and locks by range, and builds the
 * prepare request for each range.
 */
import type { TxnId } from '../../../base/ids.ts';
import type { Key, Span } from '../../../base/span.ts';
import {
  KEY_MAX,
  KEY_MIN,
  existenceCheckOf,
  spanContains,
  spansOverlap,
} from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { NewFence, TableFence } from '../../../base/kv/kv-client.ts';
import { isConstraintLockKey, tableSpan } from '../../../base/kv/keyspace.ts';
import { filteredWithin } from '../../../base/kv/read-filter.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { excludes } from '../../../base/kv/lock-strength.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type {
  DeferredProgram,
  PrepareRequest,
  PresumedPart,
  RowLock,
  Unrouted,
  Write,
} from '../../protocol/requests.ts';
import type { Grants } from '../locks/grants.ts';
import type { ReadSet } from '../reads/read-set.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import type { WriteBuffer } from '../writes/write-buffer.ts';
import type { Meter } from '../../../base/kv/meter.ts';
import type { Leased } from '../reads/read-leases.ts';
import type { Presumption } from '../../../base/kv/presumptions.ts';

export interface CommitInput {
  readonly txnId: TxnId;
  readonly readTs: Timestamp;
  readonly meter?: Meter | undefined;
  readonly reads: ReadSet;
  readonly writes: WriteBuffer;
  /** Row programs that run as part of the commit (TXN-17). Allowed only if the commit has a single participant. */
  readonly deferred: readonly DeferredProgram[];
  /** The transaction's row locks. A lock that conflicts with FOR SHARE counts as a write in the prepare record. */
  readonly locks: ReadonlyMap<Key, LockStrength>;
  readonly grants: Grants;
  /** The row locks and constraint locks that the transaction has not waited for (TXN-34). */
  readonly optimisticLocks: readonly RowLock[] | undefined;
  /** Throws if the transaction has ended, because its client has disconnected. */
  readonly checkActive: () => void;
  /** The new schema versions that the transaction writes. */
  readonly fenceWrites: readonly NewFence[];
  /**
   * Called when the commit releases the transaction's locks in a range, which then needs no release request.
   */
  readonly onReleased: (rangeId: number) => void;
  /** Called when a two-phase attempt was refused. The promise resolves when its prepare records are gone. */
  readonly onAborting: (aborting: Promise<void>) => void;
  /** The schema versions with which the writes were planned, except for the tables in `fenceWrites`. */
  readonly planned: readonly TableFence[];
  /** Whether the commit may be backdated (TXN-24), and the timestamp once an attempt is. */
  readonly mayBackdate: boolean;
  readonly commitAt?: Timestamp;
  /** The reads that need no vote (TXN-38). */
  readonly leased?: Leased;
  readonly presumed?: PresumedCommit | undefined;
}

export interface PresumedCommit {
  /** The checks that the leaders must verify (TXN-35). */
  readonly checks: readonly Presumption[];
  /** The snapshot, or the gateway's clock if the transaction has none. */
  readonly readTs: Timestamp;
  /**
   * Set if the transaction has not gathered, so that one participant must (TXN-36). Returns the round trips after which
   * this range's leader would have done so.
   */
  readonly gatherCost: ((range: RangeDescriptor) => number) | undefined;
}

/** The part of a transaction that falls into one range. */
export interface Participant {
  readonly descriptor: RangeDescriptor;
  readonly reads: Span[];
  writes: Write[];
  readonly deferred: DeferredProgram[];
  readonly lockedKeys: Key[];
  readonly fences: number[];
  readonly planned: TableFence[];
  readonly fenceWrites: NewFence[];
  stagedParts: number;
  presumed: PresumedPart | undefined;
}

/**
 * Returns the participants in key order. A span whose range the router does not know becomes a separate participant,
 * with the id of a neighboring range.
 */
export function participantsOf(router: RangeRouter, input: CommitInput): Participant[] {
  const participants: Participant[] = [];
  const byStart = new Map<Key, Participant>();
  const at = (descriptor: RangeDescriptor): Participant => {
    // Most transactions have one participant, so the first one bypasses the map.
    const first = participants[0];
    if (first?.descriptor === descriptor) return first;
    let participant = first === undefined ? undefined : byStart.get(descriptor.start);
    if (participant === undefined) {
      participant = newParticipant(descriptor);
      if (first !== undefined) byStart.set(descriptor.start, participant);
      participants.push(participant);
    }
    return participant;
  };
  if (input.writes.isLarge) {
    for (const descriptor of router.covering({ start: KEY_MIN, end: KEY_MAX })) {
      if (input.writes.touches(descriptor)) at(descriptor);
    }
  } else {
    let last: Participant | undefined;
    for (const write of input.writes.list()) {
      if (last === undefined || !spanContains(last.descriptor, write.key)) {
        last = at(router.find(write.key));
      }
      last.writes.push(write);
    }
  }
  for (const program of input.deferred) at(router.find(program.key)).deferred.push(program);
  for (const span of input.reads.spans()) addRead(router.find(span.start), span);
  for (const [key, strength] of input.locks) {
    if (!excludes(strength, 'share')) continue;
    const isWritten =
      input.writes.get(key) !== undefined || input.deferred.some((program) => program.key === key);
    if (!isWritten && !isConstraintLockKey(key)) at(router.find(key)).lockedKeys.push(key);
  }
  for (const fence of input.fenceWrites) {
    for (const descriptor of router.covering(tableSpan(fence.tableId))) {
      at(descriptor).fenceWrites.push(fence);
    }
  }
  if (input.presumed !== undefined)
    for (const { key } of input.presumed.checks) at(router.find(key));
  for (const { descriptor, fences, planned } of participants) {
    for (const tableId of input.reads.tables) {
      if (spansOverlap(tableSpan(tableId), descriptor)) fences.push(tableId);
    }
    for (const fence of input.planned) {
      if (spansOverlap(tableSpan(fence.tableId), descriptor)) planned.push(fence);
    }
  }
  if (input.presumed !== undefined) addPresumed(participants, input.presumed);
  return participants.length === 1
    ? participants
    : participants.sort((a, b) => (a.descriptor.start < b.descriptor.start ? -1 : 1));

  function addRead(first: RangeDescriptor, span: Span): void {
    if (span.end <= first.end) {
      if (!isLeased(span)) at(first).reads.push(span);
      return;
    }
    for (const descriptor of router.covering(span)) {
      const part = filteredWithin(span, descriptor);
      if (part !== undefined && !isLeased(part)) at(descriptor).reads.push(part);
    }
  }

  function isLeased(read: Span): boolean {
    const covers = (span: Span): boolean => spanContains(span, read.start) && read.end <= span.end;
    return input.leased?.spans.some(covers) === true;
  }
}

/** Gives each participant its presumed checks, and the schema versions that their keys were computed with. */
function addPresumed(
  participants: readonly Participant[],
  { checks, gatherCost }: PresumedCommit,
): void {
  // The commit timestamp is the highest of all, so one gather is enough.
  const gathering =
    gatherCost &&
    participants.reduce((best, each) =>
      gatherCost(each.descriptor) < gatherCost(best.descriptor) ? each : best,
    );
  for (const participant of participants) {
    const { descriptor, reads, fences, planned } = participant;
    const unused: Key[] = [];
    for (const { key, table, expects } of checks) {
      if (!spanContains(descriptor, key)) continue;
      if (expects === 'unused') unused.push(key);
      else reads.push(existenceCheckOf(key));
      const { tableId, version } = table;
      if (!fences.includes(tableId)) fences.push(tableId);
      if (!planned.some((each) => each.tableId === tableId && each.version === version))
        planned.push(table);
    }
    participant.presumed = { unused, needsGather: participant === gathering };
  }
}

function newParticipant(descriptor: RangeDescriptor): Participant {
  return {
    descriptor,
    reads: [],
    writes: [],
    deferred: [],
    lockedKeys: [],
    fences: [],
    planned: [],
    fenceWrites: [],
    stagedParts: 0,
    presumed: undefined,
  };
}

export function prepareOf(
  input: CommitInput,
  participant: Participant,
  attempt: Pick<
    PrepareRequest,
    'attemptId' | 'anchor' | 'onePhase' | 'participants' | 'span' | 'acceptsEarlyReply'
  >,
): Unrouted<PrepareRequest> {
  const { descriptor, reads, writes, deferred, fences, planned, fenceWrites } = participant;
  const { lockedKeys, stagedParts } = participant;
  const optimisticLocks = input.optimisticLocks?.filter(({ key }) => spanContains(descriptor, key));
  return {
    kind: 'prepare',
    attemptId: attempt.attemptId,
    anchor: attempt.anchor,
    onePhase: attempt.onePhase,
    participants: attempt.participants,
    span: attempt.span,
    txnId: input.txnId,
    readTs: input.readTs,
    reads,
    fences,
    planned,
    writes,
    deferred,
    fenceWrites,
    lockedKeys,
    stagedParts,
    grants: input.grants.of(descriptor),
    optimisticLocks,
    isFirstSend: true,
    mayBackdate: input.mayBackdate,
    commitAt: input.commitAt,
    notAfter: input.leased?.until,
    presumed: participant.presumed,
    acceptsEarlyReply: attempt.acceptsEarlyReply,
  };
}

export function firstKeyWritten(input: CommitInput, participant: Participant): Key {
  const { writes, deferred, lockedKeys } = participant;
  const first = writes[0]?.key ?? deferred[0]?.key ?? lockedKeys[0];
  if (first !== undefined) return first;
  for (const { key } of input.writes.iterate(participant.descriptor)) return key;
  return participant.descriptor.start;
}
