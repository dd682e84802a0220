/**
 * The shortcuts of the transaction protocol. Each saves round trips or messages (ADR 0050), and none weakens isolation.
 * Optimistic locks can move a wait or an error to COMMIT. A node can switch any of them off (`--shortcuts-off`), so that
 * tests and benchmarks can compare both ways. The nodes of a cluster need not agree.
 */
export const SHORTCUTS = [
  /** One round takes the snapshot, and lets the gateway's replicas serve the reads (TXN-29, TXN-31). */
  'opening-round',
  /** A gateway with a replica learns of a commit before the leader does (TXN-32). */
  'early-reply',
  /** A timestamp is published while its entry is replicated (CLOCK-6). */
  'early-publish',
  /** A clock round, or a request for sequence numbers, need not wait for the previous one (CLOCK-6). */
  'overlapping-rounds',
  /** The acceptors send their clocks straight to the leader of a commit without a snapshot (CLOCK-7). */
  'relayed-gather',
  /** A write gathers only for latest reads of its own keys that no other gather has covered (TXN-5). */
  'covered-reads',
  /** A node of a large cluster pings only a few neighbors, and routes by gossiped hints (NODE-2, LEASE-7). */
  'gossip',
  /** A commit decision waits briefly for its range's next entry, and outcomes are freed in batches (TXN-12). */
  'batched-decisions',
  /** A range does not vote on a commit that only reads tables which it has promised not to write (TXN-38). */
  'read-leases',
  /** An autocommit statement leaves its uniqueness and foreign key checks to its commit (TXN-34, TXN-1). */
  'presumed-checks',
  /** Writers skip the range of a partitioned table that this node has created (RANGE-7, RANGE-8). */
  'partition-fences',
  /** Placement brings together the leaders of ranges that commit together, and moves leaders to their gateways. */
  'gathered-leaders',
  /** A write to an uncontended table does not wait for its lock (TXN-34). */
  'optimistic-locks',
  /** A statement that is a whole transaction does not wait for the locks of FOR UPDATE and SKIP LOCKED (TXN-64). */
  'optimistic-clauses',
  /** The version of a routine is checked at the snapshot, and not at the leader (SCHEMA-2). */
  'snapshot-fences',
  /** The schema changes of one transaction request a table's lock only once, and not for further new objects. */
  'reused-table-locks',
  /** The range of a hot row votes after the other participants, so that its update can stay deferred (TXN-8). */
  'last-vote',
  /** A reservation travels beside the read that it protects (TXN-22). */
  'overlapped-claims',
  /** An advisory lock is kept in the memory of a majority instead of in a record (ADVISORY-1, ADVISORY-2). */
  'announced-locks',
  /** A node keeps the advisory lock of such a statement for a second, and takes it again for free (ADVISORY-6). */
  'kept-locks',
  /** A notification is not stored while no session listens (NOTIFY-1). */
  'unheard-notifications',
  /** The leader appends the notifications of a transaction that has done nothing else (NOTIFY-1). */
  'notify-at-leader',
  /** A frame stays open for more messages while its node has other frames to write, or no client waits for it. */
  'shared-frames',
  /** While many nodes run clock rounds, one node of each group runs them for the others (CLOCK-8). */
  'delegated-rounds',
  /** A lock request includes the rows of the statements that the client has pipelined behind it. */
  'look-ahead-locks',
  /** In a single range, a first lock request has no opening round beside it if no further reads are expected. */
  'first-lock-forecast',
  /** A gateway without a replica caches the rows that it reads under a read lease (TXN-38). */
  'leased-rows',
  /** A transaction's first lock request travels beside the round that takes its snapshot (TXN-31). */
  'round-beside-lock',
] as const;

export type Shortcut = (typeof SHORTCUTS)[number];

/** Whether each shortcut is on. */
export type Shortcuts = Readonly<Record<Shortcut, boolean>>;

export function shortcutsWithout(off: readonly Shortcut[] = []): Shortcuts {
  return Object.fromEntries(SHORTCUTS.map((name) => [name, !off.includes(name)])) as Shortcuts;
}
