/**
 * Paces the bulk writes of the ranges that this node leads, so that no live replica falls far behind. Raft itself
 * commits at the speed of a majority. A bulk write waits here while either of these holds:
 *
 * - The window is full. A write takes its bytes from the node's window, and returns them when it has been answered and
 *   every live follower has synced it. This also bounds the bytes ahead of a small commit in the log and on the network.
 * - A replica of its range is congested: its checkpoints or its apply loop are behind.
 *
 * Small commits never wait here, and can use the rest of the memtable. A follower that is silent or stuck is not live
 * (`Leadership.slowestMatch`). A wait also ends after a time limit, so a very slow follower slows bulk writes down but
 * does not fail them. Only timing depends on this class: to the protocol, a wait is a delay in the network.
 */
import { bulkSizes } from '../../base/bulk-sizes.ts';
import type { Env } from '../../base/env/env.ts';
import { attemptTime } from '../../base/ids.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TICKS_PER_MS } from '../../base/timestamp.ts';
import type { RangeRequest } from '../protocol/requests.ts';
import type { RangeReply } from '../protocol/replies.ts';
import { isOnlyParticipant } from '../protocol/requests.ts';
import type { RaftGroup } from './raft-group.ts';
import { leaderWait } from '../leader/leader-waits.ts';

const WAIT_MAX_MS = 2000;
/**
 * The limit for a write that a longer wait could abort. Other participants start to recover a two-phase commit after a
 * second. A long attempt must stage its parts before the outcome horizon passes it (TXN-12).
 */
const SHORT_WAIT_MAX_MS = 500;
/** An attempt is long if its id is older than this, or is dated this far ahead because it has many parts. */
const LONG_ATTEMPT_MS = 15_000;

export interface FlowPorts {
  readonly env: Pick<Env, 'clock' | 'counters'>;
  readonly readHlc: () => Timestamp;
  readonly hasCheckpointBacklog: () => boolean;
}

interface Waiter {
  readonly group: RaftGroup;
  readonly isStage: boolean;
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly start: () => void;
}

/** Returns the size of a bulk write, or 0 for any other request. */
export function bulkBytesOf(request: RangeRequest): number {
  if (request.kind === 'stage') return request.chunk.length;
  let bytes = 0;
  if (request.kind === 'run' && 'bytes' in request.program) bytes = request.program.bytes.length;
  else if (request.kind === 'prepare')
    for (const { key, value } of request.writes) bytes += key.length + (value?.length ?? 0);
  return bytes < bulkSizes.writeBytesMin.value ? 0 : bytes;
}

export class FlowControl {
  readonly #ports: FlowPorts;
  /** In order of arrival. */
  readonly #waiting = new Set<Waiter>();
  /** For each range, the answered writes that a live follower may still lack, in log order. */
  readonly #unsynced = new Map<RaftGroup, { readonly index: number; readonly bytes: number }[]>();
  #usedBytes = 0;

  constructor(ports: FlowPorts) {
    this.#ports = ports;
  }

  /** Calls `evaluate` when the write, which has the size `bytes`, may proceed. */
  run(
    group: RaftGroup,
    request: RangeRequest,
    bytes: number,
    evaluate: () => MaybePromise<RangeReply>,
  ): MaybePromise<RangeReply> {
    this.update();
    if (this.#hasRoomFor(group)) {
      this.#usedBytes += bytes;
      return this.#track(group, bytes, evaluate);
    }
    const { clock, counters } = this.#ports.env;
    counters.bulkWritesPaced++;
    const sinceMs = clock.monotonicMs();
    const untilMs = sinceMs + this.#waitMaxMs(request);
    const started = new Promise<void>((resolve) => {
      const start = (): void => {
        this.#usedBytes += bytes;
        resolve();
      };
      this.#waiting.add({ group, isStage: request.kind === 'stage', sinceMs, untilMs, start });
    });
    return leaderWait(group.replica.leaderState, request, 'bulk wait', started).then(() =>
      this.#track(group, bytes, evaluate),
    );
  }

  /** Starts the writes that need not wait any longer. The store calls it after each `Ready` pass and each tick. */
  update(): void {
    if (this.#unsynced.size > 0) this.#returnSynced();
    if (this.#waiting.size === 0) return;
    const { env, hasCheckpointBacklog } = this.#ports;
    const nowMs = env.clock.monotonicMs();
    for (const waiter of this.#waiting) {
      // Staged parts would fill the memtable and block small commits, so they wait for it without a limit.
      const isOverdue = nowMs >= waiter.untilMs && !(waiter.isStage && hasCheckpointBacklog());
      if (!isOverdue && !this.#hasRoomFor(waiter.group)) continue;
      this.#waiting.delete(waiter);
      env.counters.bulkPaceMs += nowMs - waiter.sinceMs;
      waiter.start();
    }
  }

  /** Ends all waits, because the store is stopping. */
  stop(): void {
    for (const { start } of this.#waiting) start();
    this.#waiting.clear();
  }

  #hasRoomFor({ raft, replica }: RaftGroup): boolean {
    // The request is only redirected.
    if (replica.leaderState === undefined) return true;
    if (this.#usedBytes >= bulkSizes.windowBytes.value) return false;
    return !this.#ports.hasCheckpointBacklog() && !raft.hasCongestedFollower();
  }

  #waitMaxMs(request: RangeRequest): number {
    if (request.kind === 'prepare' && !isOnlyParticipant(request)) return SHORT_WAIT_MAX_MS;
    if (request.kind !== 'stage') return WAIT_MAX_MS;
    const ageMs = (this.#ports.readHlc() - attemptTime(request.attemptId)) / TICKS_PER_MS;
    return Math.abs(ageMs) > LONG_ATTEMPT_MS ? SHORT_WAIT_MAX_MS : WAIT_MAX_MS;
  }

  #track(
    group: RaftGroup,
    bytes: number,
    evaluate: () => MaybePromise<RangeReply>,
  ): MaybePromise<RangeReply> {
    let reply: MaybePromise<RangeReply> | undefined;
    try {
      reply = evaluate();
      return reply;
    } finally {
      const onAnswered = (answer?: RangeReply): void => {
        const index = answer?.kind === 'early' ? answer.index : group.state.appliedIndex;
        const writes = this.#unsynced.get(group) ?? [];
        writes.push({ index, bytes });
        this.#unsynced.set(group, writes);
        this.update();
      };
      // A request that is answered at once has proposed nothing.
      if (reply instanceof Promise) reply.then(onAnswered, () => onAnswered());
      else this.#usedBytes -= bytes;
    }
  }

  #returnSynced(): void {
    for (const [group, writes] of this.#unsynced) {
      const synced = group.raft.slowestMatch();
      while (writes[0] !== undefined && writes[0].index <= synced)
        this.#usedBytes -= writes.shift()?.bytes ?? 0;
      if (writes.length === 0) this.#unsynced.delete(group);
    }
  }
}
