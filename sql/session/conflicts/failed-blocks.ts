/**
 * Remembers the blocks whose clients have got `40001` or `40P01` on any node, so that a repetition is recognized on any
 * connection (TXN-43).
 *
 * A failure leaves a *ticket* for a few of the block's statements. The next block that sends such a statement takes the
 * ticket, and is protected. So clients that never repeat a block cause only a few protected runs for each failure.
 * A lost ticket costs only another try.
 */
import type { CacheMemory } from '../../../base/cache/cache-memory.ts';
import { type CachePool, Charge } from '../../../base/cache/cache-pool.ts';
import type { KvPeers } from '../../../base/kv/peer-question.ts';
import type { FailedRuns } from '../../../base/kv/reruns.ts';
import { isPoint } from '../../../base/span.ts';
import type { SessionEnv } from '../../exec/session-env.ts';
import { QUESTIONS } from '../questions.ts';
import { StatementIdentities } from './statement-identity.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Long enough for a migration tool to be started again. */
const KEPT_MS = 300_000;
/** For this long, a shared ticket protects every matching block, because any of them may be the repetition. */
const SHARED_MS = 1000;
const READS_BYTES_MAX = threshold('failed-blocks.READS_BYTES_MAX', 64 << 10, 128);
const GROUP_TICKETS_MAX = threshold('failed-blocks.GROUP_TICKETS_MAX', 64, 1);
const TICKET_BYTES = 640;
const READ_BYTES = 128;

export interface TicketKey {
  /** The database, the role, the search path and the rough identity of the block's opening (repetitions.ts). */
  readonly group: string;
  /** The exact identity of that statement or a later one. */
  readonly statement: number;
}

export interface Failures {
  /** The number of tries that have failed. */
  readonly count: number;
  readonly failed: FailedRuns;
}

export interface FailedBlock extends Failures {
  readonly id: string;
  readonly keys: readonly (TicketKey & { readonly isShared: boolean })[];
}

export interface TakenTicket extends TicketKey {
  readonly id: string;
}

interface Ticket extends TicketKey {
  readonly block: FailedBlock;
  readonly sinceMs: number;
  readonly isShared: boolean;
  readonly charge: Charge;
  isTaken: boolean;
}

export class FailedBlocks {
  readonly identities: StatementIdentities;
  /** True while the node has no ticket, so that no statement needs its identity. */
  isEmpty = true;
  readonly #peers: KvPeers;
  readonly #clock: Pick<SessionEnv['clock'], 'monotonicMs'>;
  readonly #pool: CachePool;
  /** All sets have the oldest ticket first. */
  readonly #tickets = new Set<Ticket>();
  readonly #groups = new Map<string, Set<Ticket>>();

  constructor(
    peers: KvPeers,
    clock: Pick<SessionEnv['clock'], 'monotonicMs'>,
    caches: CacheMemory,
  ) {
    this.identities = new StatementIdentities(caches.statements);
    this.#peers = peers;
    this.#clock = clock;
    this.#pool = caches.failures;
  }

  /** Resolves once the other nodes know of the failure, or have had their time to reply. */
  announce({ id, keys, count, failed }: FailedBlock): Promise<unknown> {
    // A filter can have the values of the session's settings, which select the rows of one tenant. Without it, a
    // scan could cover unrelated rows, so the repetition reserves that scan when it reaches it.
    const reads = failed.reads
      .filter((read) => failed.isLarge || read.rows === undefined || isPoint(read))
      .map(({ start, end }) => ({ start, end, rows: undefined }));
    const spans = { ...failed, reads };
    const isSmall = bytesOf(spans) <= READS_BYTES_MAX.value;
    const block = { id, keys, count, failed: isSmall ? spans : withoutReads(failed) };
    this.add(block);
    return this.#peers.askPeers(QUESTIONS.failedBlock, block);
  }

  add(block: FailedBlock): void {
    const sinceMs = this.#clock.monotonicMs();
    const bytes = TICKET_BYTES + bytesOf(block.failed);
    for (const key of block.keys) {
      const charge = new Charge(this.#pool, { evict: () => this.#remove(ticket) });
      const ticket: Ticket = { ...key, block, sinceMs, charge, isTaken: false };
      const group = this.#groups.get(key.group) ?? new Set();
      this.#groups.set(key.group, group.add(ticket));
      this.#tickets.add(ticket);
      this.isEmpty = false;
      const [oldest = ticket] = group;
      if (group.size > GROUP_TICKETS_MAX.value) this.#remove(oldest);
      charge.resize(bytes);
    }
    this.#trim();
  }

  hasGroup(group: string): boolean {
    this.#trim();
    return this.#groups.has(group);
  }

  /** Returns the failures of the block that a statement may repeat. Its own block began to read at `startMs`. */
  take({ group, statement }: TicketKey, startMs: number, isOpening: boolean): Failures | undefined {
    let free: Ticket | undefined;
    let shared: FailedBlock | undefined;
    for (const ticket of this.#groups.get(group) ?? []) {
      const { block, sinceMs } = ticket;
      if (ticket.statement !== statement || sinceMs > startMs) continue;
      if (!ticket.isTaken && block.count >= (free?.block.count ?? 0)) free = ticket;
      if (ticket.isShared && startMs - sinceMs < SHARED_MS && block.count > (shared?.count ?? 0))
        shared = block;
    }
    // A new block that became a third run after its opening could defeat the real one in a cycle.
    if (free === undefined)
      return shared && { count: isOpening ? shared.count : 1, failed: withoutReads(shared.failed) };
    const { id, count, failed } = free.block;
    this.noteTaken({ id, group, statement });
    void this.#peers.askPeers(QUESTIONS.repeatedBlock, { id, group, statement });
    return { count: Math.max(count, shared?.count ?? 0), failed };
  }

  noteTaken({ id, group, statement }: TakenTicket): void {
    for (const ticket of this.#groups.get(group) ?? []) {
      if (ticket.block.id !== id || ticket.statement !== statement) continue;
      ticket.isTaken = true;
      if (!ticket.isShared) this.#remove(ticket);
    }
  }

  #trim(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const ticket of this.#tickets) {
      if (nowMs - ticket.sinceMs < KEPT_MS) return;
      this.#remove(ticket);
    }
  }

  #remove(ticket: Ticket): void {
    const group = this.#groups.get(ticket.group);
    if (group?.delete(ticket) !== true) return;
    if (group.size === 0) this.#groups.delete(ticket.group);
    this.#tickets.delete(ticket);
    this.isEmpty = this.#tickets.size === 0;
    ticket.charge.release();
  }
}

/** A rerun of these reserves nothing ahead, but still queues with the third runs of their tables. */
export function withoutReads(failed: FailedRuns): FailedRuns {
  return { ...failed, reads: [] };
}

export function bytesOf({ reads, writtenIds, readIds = [] }: FailedRuns): number {
  let bytes = 8 * (writtenIds.length + readIds.length);
  for (const { start, end } of reads) bytes += READ_BYTES + start.length + end.length;
  for (const rows of new Set(reads.map((read) => read.rows)))
    if (rows !== undefined) bytes += READ_BYTES + rows.id.length + rows.bytes.length;
  return bytes;
}
