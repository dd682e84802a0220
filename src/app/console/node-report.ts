/**
 * Builds one node's report for the cluster snapshot, in a single synchronous read of its memory. Observing has no
 * effect on the cluster: it sends no message, sets no timer and wakes no quiescent range.
 */
import type { AttemptId, TxnId } from '../../../base/ids.ts';
import { attemptCounter, attemptTime, rangeId, txnNode } from '../../../base/ids.ts';
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import type { Span } from '../../../base/span.ts';
import type { QuorateNode } from '../node/quorate-node.ts';
import type { Command } from '../../../cluster/replica/command.ts';
import { commandKind, decodeCommand } from '../../../cluster/replica/command.ts';
import type { RaftGroup } from '../../../cluster/store/raft-group.ts';
import { DETAILED_RANGES_DEFAULT, RANGES_MAX, TAIL_MAX, TXNS_MAX } from './bounds.ts';
import { MessageTap } from './message-tap.ts';
import type {
  EntryDetail,
  RangeSelection,
  NodeReport,
  ReplicaBrief,
  TxnInRange,
} from './cluster-snapshot.ts';
import { txnsUpTo } from '../../../cluster/leader/locks/lock-reports.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Maximum number of ranges whose log tails are cached. */
const REMEMBERED_MAX = threshold('node-report.REMEMBERED_MAX', 32, 1);

const ENTRY_WORDS: Readonly<Record<Command['kind'], string>> = {
  noop: 'new leader',
  commit: 'commit',
  prepare: 'vote',
  resolve: 'decision',
  ceiling: 'time for reads',
  handover: 'hand-over',
  split: 'split',
  stage: 'part of a commit',
  forget: 'tidying',
  collect: 'tidying',
  replicas: 'other replicas',
  mergeStep: 'step of a merge',
  merge: 'merge',
};

export class NodeReporter {
  readonly #node: QuorateNode;
  readonly #nameOf: (range: Span) => string | undefined;
  readonly #tap: MessageTap;
  /**
   * The committed entries last shown for each range. They are cached so that the log view does not go blank when a
   * checkpoint drops them from memory.
   */
  readonly #reportedEntries = new Map<number, readonly EntryDetail[]>();

  /** `nameOf` must not read from the database. It returns a range's name only if it is cached. */
  constructor(node: QuorateNode, nameOf: (range: Span) => string | undefined = () => undefined) {
    this.#node = node;
    this.#nameOf = nameOf;
    this.#tap = new MessageTap(node.transport, node.env.clock);
  }

  part(look: RangeSelection): NodeReport {
    const { id, env, store, transport, membership, isReady, whyNotReady, waitsFor } = this.#node;
    const groups = store.inKeyOrder().slice(0, RANGES_MAX + 1);
    const looked =
      look.length === 0
        ? groups.slice(0, DETAILED_RANGES_DEFAULT)
        : look.flatMap((range) => store.group(rangeId(range)) ?? []);
    return {
      id,
      members: membership.current.nodes.map((node) => node.id),
      isReady,
      waitsFor: whyNotReady ?? waitsFor,
      hears: transport
        .peersUp()
        .filter((peer) => transport.viaOf(peer) === undefined)
        .sort((a, b) => a - b),
      wallMs: env.clock.wallMs(),
      replicaCount: store.inKeyOrder().length,
      ranges: [...new Set([...groups, ...looked])].map((group) => this.#brief(group)),
      replicas: looked.map((group) => this.#replica(group)),
      messages: this.#tap.look(looked.map((group) => group.rangeId)),
      transactions: transactionsIn(store.quiet.awake()),
    };
  }

  #brief({ state, raft, quiet }: RaftGroup): ReplicaBrief {
    const { rangeId: id, start, replicas: voters } = state.descriptor;
    const { term, commitIndex, lastIndex, isLeader } = raft;
    const table = tableIdOf(start) ?? 0;
    const name = this.#nameOf(state.descriptor);
    const isQuiet = quiet !== undefined;
    return { id, start, table, name, voters, term, commitIndex, lastIndex, isLeader, isQuiet };
  }

  #replica(group: RaftGroup): NodeReport['replicas'][number] {
    const { id: node } = this.#node;
    const { raft, state, quiet } = group;
    const { role, term, leader, commitIndex, lastIndex, hardState, configuration } = raft;
    return {
      range: group.rangeId,
      node,
      role: configuration.learners.includes(node) ? 'learner' : role,
      term,
      vote: hardState.vote === 0 ? undefined : hardState.vote,
      leader,
      leaseMs: leaseLeftMs(group),
      commitIndex,
      appliedIndex: state.appliedIndex,
      lastIndex,
      isQuiet: quiet !== undefined,
      log: this.#tail(group),
    };
  }

  #tail({ rangeId: range, raft }: RaftGroup): readonly EntryDetail[] {
    const { firstIndex, lastIndex, commitIndex } = raft;
    const tail = raft
      .entriesAfter(lastIndex - TAIL_MAX)
      .map(({ index, term, data }) => ({ index, term, words: describeEntry(data) }));
    const shown = this.#reportedEntries.get(range) ?? [];
    for (let index = firstIndex - 1; index > 0 && tail.length < TAIL_MAX; index--) {
      const known = shown.find((entry) => entry.index === index);
      const term = known?.term ?? raft.termAt(index);
      if (term === undefined) break;
      tail.unshift(known ?? { index, term, words: 'entry' });
    }
    if (!this.#reportedEntries.has(range) && this.#reportedEntries.size >= REMEMBERED_MAX.value)
      this.#reportedEntries.clear();
    const committed = tail.filter(({ index }) => index <= commitIndex);
    this.#reportedEntries.set(range, committed);
    return tail;
  }
}

function describeEntry(data: Uint8Array): string {
  const kind = commandKind(data);
  if (kind === undefined) return 'entry';
  // Only `resolve` commands are decoded, because the others may be large.
  const command = kind === 'resolve' ? decodeCommand(data) : undefined;
  if (command?.kind !== 'resolve') return ENTRY_WORDS[kind];
  return `${ENTRY_WORDS[kind]}: ${command.commitTs > 0 ? 'commit' : 'abort'}`;
}

function leaseLeftMs({ replica }: RaftGroup): number {
  const { leaderState, raft, host } = replica;
  if (leaderState === undefined || !replica.hasLease(leaderState)) return 0;
  const endMs = raft.leaseQuorumSentAt() + host.settings.leaseMs;
  return Math.max(0, Math.round(endMs - host.env.clock.monotonicMs()));
}

/**
 * Lists the active transactions, with one element for each range that a transaction touches. Quiescent ranges can be
 * skipped, because they have no locks or undecided transactions.
 */
function transactionsIn(groups: Iterable<RaftGroup>): NodeReport['transactions'] {
  const found: NodeReport['transactions'][number][] = [];
  for (const group of groups) {
    const leader = group.replica.leaderState;
    const votes = votesIn(group);
    const txns = new Set(votes.keys());
    if (leader !== undefined) {
      const holding = [...txnsUpTo(leader.locks.state, Infinity)];
      for (const txn of [...holding, ...leader.lockJobs.keys(), ...leader.passing.keys()]) {
        txns.add(txn);
      }
    }
    for (const txn of txns) {
      if (found.length >= TXNS_MAX) return found;
      const waitsFor = leader?.locks.blockersOf(txn).map(shortId) ?? [];
      found.push({
        id: shortId(txn),
        begunAt: attemptTime(txn as string as AttemptId),
        gateway: txnNode(txn),
        range: group.rangeId,
        locks: leader?.locks.heldCount(txn) ?? 0,
        vote: votes.get(txn) ?? 'none',
        waitsFor,
      });
    }
  }
  return found;
}

function votesIn({ replica, state }: RaftGroup): ReadonlyMap<TxnId, TxnInRange['vote']> {
  const votes = new Map<TxnId, TxnInRange['vote']>();
  for (const { txnId, isPrepare } of replica.leaderState?.pending.values() ?? []) {
    if (isPrepare && txnId !== undefined) votes.set(txnId, 'written');
  }
  for (const { txnId } of state.prepared.values()) votes.set(txnId, 'committed');
  return votes;
}

export function shortId(txn: TxnId): string {
  return `${txnNode(txn)}.${attemptCounter(txn as string as AttemptId)}`;
}
